// SPDX-License-Identifier: Apache-2.0
'use strict';
const { deleteCookie, guardCookie, makePrivate } = require('./cookies');
const { dataKeys } = require('./data');
const { holdOutput } = require('./output');
const { Snapshot } = require('./snapshot');

/** @typedef {import('./visit').Visit} Visit */

/** Follows each request from its read to its response: the lock, the save before the headers, and the cookies. */
class Requests {
  #client;
  #lifecycle;
  #settings;
  /** @type {Map<string, Visit>} Open requests by the id that `regenerate()` gave them, which may not be stored yet. */
  regenerated = new Map();

  /**
   * @param {import('./client').Client} client
   * @param {import('./lifecycle').Lifecycle} lifecycle
   * @param {import('./settings').Settings} settings
   */
  constructor(client, lifecycle, settings) {
    this.#client = client;
    this.#lifecycle = lifecycle;
    this.#settings = settings;
  }

  /** @type {(id: string, visit?: Visit) => Promise<import('./data').Data | undefined>} */
  async load(id, visit) {
    if (!visit || visit.isWatched || visit.isSocket) return this.#reload(id, visit);
    let session;
    try {
      session = await this.#lifecycle.load(id, visit, { isOpening: true, open: this.regenerated.get(id)?.snapshot });
      return session;
    } finally {
      if (!session) await this.unlock(visit);
      else if (visit.isClosed) await this.close(visit);
    }
  }

  /** @type {(id: string, visit?: Visit) => Promise<import('./data').Data | undefined>} */
  async #reload(id, visit) {
    // Passport has reported its login as saved, so reload() must not lose it.
    if (visit?.snapshot?.deferred) await this.flush(visit);
    return this.#lifecycle.load(id, visit, { open: this.regenerated.get(id)?.snapshot });
  }

  /** @param {string} id */
  async lookUp(id) {
    const open = this.regenerated.get(id)?.snapshot;
    const session = await this.#lifecycle.load(id, undefined, { skipsBinding: true, open });
    // The placeholder for a superseded id is of use only to a request.
    return session && Snapshot.of(session, id).isStored ? session : undefined;
  }

  /** @param {Visit} visit */
  unlock(visit) { return this.#lifecycle.locks.release(visit); }

  /**
   * A handler continues after its browser has left, and releases the lock when it responds. Because some never respond
   * then, the renewals end.
   * @param {Visit} visit
   */
  async close(visit) {
    if (visit.response.writableEnded) await this.unlock(visit);
    else visit.stopRenewal?.();
  }

  /** @type {(id: string, visit: Visit) => void} */
  remember(id, visit) {
    if (visit.response.destroyed || this.regenerated.get(id) === visit) return;
    this.regenerated.set(id, visit);
    visit.response.once('close', () => this.regenerated.delete(id));
  }

  /** @param {Visit} visit */
  watch(visit) {
    const { request, response } = visit;
    if (visit.isWatched || !response || response.headersSent) return;
    visit.isWatched = true;
    visit.watchPassport();
    guardCookie(visit);
    holdOutput(response, {
      save: () => (this.#hasWork(visit) ? this.#commit(visit) : undefined),
      finish: () => this.#finish(visit),
      errorHandler: () => request.next,
    });
  }

  /**
   * Stores the request's current session.
   * @param {Visit} visit
   * @param {boolean} [isIDOnly] Only completes a login, rotation or logout, if the data will be saved later.
   * @param {boolean} [mayUnlock] The caller is about to release the lock.
   */
  flush(visit, isIDOnly = false, mayUnlock = false) {
    return visit.enqueue(async () => {
      const { request } = visit;
      // A logout replaces the session object, and the second pass stores what is left.
      for (let pass = 0; pass < 2 && request.session && visit.snapshot; pass += 1) {
        const { snapshot } = visit;
        await this.#lifecycle.save(snapshot, request.session, { defersData: isIDOnly && visit.savesLater, mayUnlock });
        if (visit.snapshot === snapshot) return;
      }
    });
  }

  /** @param {Visit} visit */
  #isDirty({ request: { session, sessionID }, snapshot, options }) {
    if (!session || !snapshot || snapshot.isRetired || snapshot !== Snapshot.of(session, sessionID)) return false;
    if (snapshot.predecessor || snapshot.deferred) return true;
    if (!snapshot.isStored) return dataKeys(session).length > 0 || options?.saveUninitialized === true;
    try {
      return !snapshot.matches(session);
    } catch {
      // The save reports the value that cannot be serialized.
      return true;
    }
  }

  /** @param {Visit} visit */
  #hasWork(visit) {
    return Boolean(visit.pendingCount || visit.lock || visit.snapshot?.predecessor || this.#isDirty(visit)
      || this.#resendsUnverifiedCookie(visit));
  }

  /**
   * With `rolling`, even a request that only reads sends the cookie, which could replace that of a concurrent login.
   * @param {Visit} visit
   */
  #resendsUnverifiedCookie({ options, snapshot, hasWritten }) {
    return options?.rolling && snapshot?.isStored && !snapshot.isGone && !hasWritten;
  }

  /** @param {Visit} visit */
  async #commit(visit) {
    let isSaved = false;
    try {
      // The app is reporting a failed save. Another attempt would only delay the response.
      if (visit.hasFailed && visit.response.statusCode >= 500) return;
      if (visit.pendingCount || this.#isDirty(visit)) await this.flush(visit, false, true);
      isSaved = true;
      const { snapshot } = visit;
      if (snapshot?.predecessor && !this.#isDirty(visit)) await this.#lifecycle.destroy(snapshot);
      if (snapshot && this.#resendsUnverifiedCookie(visit)) {
        // A request that only reads still succeeds if this fails, but does not renew the cookie.
        snapshot.isGone = !await this.#prepareRenewal(visit, snapshot).catch(() => false);
      }
    } finally {
      // Keeps express-session from trying again after the headers are sent.
      if (!isSaved && visit.snapshot) visit.snapshot.isRetired = true;
      await this.unlock(visit);
    }
  }

  /** @type {(visit: Visit, snapshot: Snapshot) => Promise<boolean>} Whether the session outlasts a renewed cookie. */
  async #prepareRenewal(visit, snapshot) {
    if (snapshot.isCutShort) await this.#lifecycle.renew(snapshot, snapshot.data);
    return typeof await this.#client.get(snapshot.id, { ip: visit.ip, notouch: true }) === 'object';
  }

  /** @param {Visit} visit */
  #finish(visit) {
    const { request, response, snapshot, hasLoggedOut, superseded, replaced } = visit;
    for (const cookie of hasLoggedOut ? this.#settings.rememberCookies : []) {
      const { name, ...options } = typeof cookie === 'string' ? { name: cookie } : cookie;
      response.clearCookie(name, options);
      makePrivate(visit);
    }
    // A browser that kept the id which this request has superseded could store nothing for ten seconds.
    if (superseded && !request.session) {
      deleteCookie(visit, superseded);
      makePrivate(visit);
    }
    if (!snapshot || !request.session) return;
    const isUnsaved = !snapshot.isStored && (snapshot.needsData || snapshot.isRetired || snapshot.predecessor);
    // store.generate() leaves the old session live, so only a new cookie takes the browser out of it.
    const needsCookie = superseded || (replaced && !replaced.isRetired);
    // express-session sends no cookie for a request without an id.
    if (snapshot.isGone || (isUnsaved && !needsCookie)) request.sessionID = undefined;
  }
}

module.exports = { Requests };
