// SPDX-License-Identifier: Apache-2.0
'use strict';
const crypto = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { hasCode, ignoring } = require('./errors');

/** @typedef {import('./client').Options} Options */
/** @typedef {import('./client').Stored | import('./client').Miss} Found */
/** @typedef {import('./visit').Visit} Visit */

const TTL_MILLISECONDS = 30_000;
const RENEWAL_MILLISECONDS = 5000;
// Bounds the lock of a request that hangs.
const RENEWALS_MAX = 3_600_000 / RENEWAL_MILLISECONDS;
const TURN_WAIT_MILLISECONDS = 5000;
const POLL_MILLISECONDS = 20;
const CHANNELS_MAX = 512;
const IS_TAKEN = /^LOCKBUSY (the lock is held|another request has the turn)/;

// randomUUID draws its entropy in batches, which makes it much cheaper than randomBytes.
const newNonce = () => crypto.randomUUID().replaceAll('-', '');

/** Takes and releases locks and turns, and saves under them. The daemon does the waiting. */
class Locks {
  #client;
  #settings;
  #channelCount = 0;

  /**
   * @param {import('./client').Client} client
   * @param {import('./settings').Settings} settings
   */
  constructor(client, settings) {
    this.#client = client;
    this.#settings = settings;
  }

  /**
   * Reads the session after getting the request's lock or turn, and keeps that in the visit.
   * @type {(id: string, visit: Visit, read: Options) => Promise<Found>}
   */
  async open(id, visit, read) {
    const locks = this.#locks(visit);
    if (locks === false) return this.#client.get(id, read);
    /** @type {Found | undefined} */
    let former;
    // Between two polls, the daemon cannot keep the data for a request whose id is then replaced.
    const willPoll = async () => { former ??= await this.#client.get(id, { ip: read.ip, notouch: true }); };
    const found = locks
      ? await this.#waiting(this.#wait(visit), (wait, channel) => (
        this.#client.lock(id, { ttl: TTL_MILLISECONDS, ...wait, label: this.#label(visit), nonce: newNonce() }, read,
          channel)), willPoll).catch((error) => this.#report(error, visit))
      : await this.#waiting(TURN_WAIT_MILLISECONDS, ({ wait }, channel) => (
        this.#client.get(id, { ...read, turn: visit.route, ...(channel ? { wait } : { nowait: true }) }, channel)),
      willPoll)
        .catch((error) => ignoring('LOCKBUSY')(error) ?? this.#client.get(id, read));
    if (found === 'superseded' && typeof former === 'object') return { ...former, isFormer: true };
    if (typeof found === 'object' && found.token) {
      visit.lock = { id, token: found.token, isExclusive: Boolean(locks) };
      visit.stopRenewal = locks ? this.#keep(visit.lock) : undefined;
    }
    return found;
  }

  /**
   * Merges a request's changes into the session. Returns false if the session is gone.
   * @type {(base: import('./snapshot').Snapshot, data: string, how: Options, visit?: Visit) => Promise<boolean>}
   */
  async save({ id, version, text, sharedKeys }, data, how, visit) {
    const options = { version, merge: text, ...how };
    if (this.#settings.lock === false && !(visit && this.#locks(visit))) {
      return how.dryrun ? true : this.#client.set(id, data, options);
    }
    const lastwins = JSON.stringify(['cookie', 'flash', ...this.#settings.lastWriteWins, ...sharedKeys]);
    const checked = { ...options, check: true, lastwins, ...this.#names(visit), nonce: newNonce() };
    try {
      // Code without a request may be running under the lock that it would wait for.
      if (!visit) return await this.#client.set(id, data, checked);
      return await this.#waiting(this.#wait(visit), (wait, channel) => (
        this.#client.set(id, data, { ...checked, ...wait }, true, channel)));
    } catch (error) {
      return this.#report(error, visit);
    }
  }

  /**
   * Replaces one version of the data, once no other request holds the lock. Returns false if the session is gone.
   * @type {(id: string, data: string, version: number, visit?: Visit) => Promise<boolean>}
   */
  replace(id, data, version, visit) {
    // With the nonce, a retry after a lost reply does not conflict with its own write and apply the change twice.
    const options = { version, token: visit?.lock?.token, ...this.#names(visit), nonce: newNonce() };
    if (!visit) return this.#client.set(id, data, options);
    return this.#waiting(this.#wait(visit), (wait, channel) => (
      this.#client.set(id, data, { ...options, ...wait }, true, channel))).catch((error) => this.#report(error, visit));
  }

  /**
   * Logs why a request gets status 503, and rethrows the error.
   * @type {(error: any, visit?: Visit) => never}
   */
  #report(error, visit) {
    if (hasCode(error, 'LOCKBUSY')) {
      const isConflict = error.message.includes(' changed the key ');
      const advice = isConflict ? ' Lock the route, or list the key in the option lastWriteWins.' : '';
      this.#client.channel.log(`${error.message}. Route: ${visit ? this.#label(visit) : 'unknown'}.${advice}`);
    }
    throw error;
  }

  /**
   * Never fails: the channel logs the error, and the lock expires by its TTL.
   * @param {Visit} visit
   */
  async release(visit) {
    const lock = visit.forgetLock();
    if (lock) await this.#client.unlock(lock.id, lock.token).catch(() => {});
  }

  /** @type {(visit: Visit) => boolean | undefined} Undefined means that the request takes a turn. */
  #locks(visit) { return visit.lockPolicy?.locks ?? (this.#listedPath(visit) !== undefined || this.#settings.lock); }

  /** @param {Visit} visit Express ignores the case of a path by default. */
  #listedPath({ path }) {
    return this.#settings.lockPaths.find((each) => path.toLowerCase().startsWith(each.toLowerCase()));
  }

  /** @param {Visit} visit Before Express has routed the request, the entry of `lockPaths` names it. */
  #label(visit) {
    const listed = visit.request.route ? undefined : this.#listedPath(visit);
    return listed ? `${visit.label} ${listed}` : visit.label;
  }

  /** @param {Visit} [visit] The options of a save that name its route, for turns and for operators. */
  #names(visit) { return visit && { route: visit.route, label: this.#label(visit) }; }

  /** @param {Visit} visit */
  #wait(visit) { return 1000 * (visit.lockPolicy?.waitSeconds ?? this.#settings.lockWaitSeconds); }

  /**
   * Waits could fill the pool and block the lock's holder, so a command that has to wait is repeated on a connection
   * of its own. Without one, as with the app's own client, it polls.
   * @type {<T>(milliseconds: number, send: (wait: { wait: number, later: number },
   *   channel?: import('./channel').Channel) => Promise<T>, willPoll?: () => Promise<void>) => Promise<T>}
   */
  async #waiting(milliseconds, send, willPoll) {
    const deadline = performance.now() + milliseconds;
    // The daemon must reply before the connection times out.
    const patience = Math.ceil(0.6 * this.#client.channel.timeoutMilliseconds);
    let channel;
    try {
      for (;;) {
        const left = Math.ceil(deadline - performance.now());
        const isLast = left <= (channel ? patience : 0);
        const wait = channel ? Math.max(1, Math.min(left, patience)) : 0;
        try {
          return await send({ wait, later: isLast ? 0 : left - wait }, channel);
        } catch (error) {
          const isTaken = hasCode(error, 'LOCKBUSY') && IS_TAKEN.test(error.message);
          if (!isTaken || isLast) throw error;
        }
        if (!channel && this.#channelCount < CHANNELS_MAX) {
          channel = this.#client.channel.dedicated();
          if (channel) this.#channelCount += 1;
        }
        if (!channel) await Promise.all([willPoll?.(), sleep(POLL_MILLISECONDS * (0.5 + Math.random() / 2))]);
      }
    } finally {
      channel?.close();
      if (channel) this.#channelCount -= 1;
    }
  }

  /**
   * Renews a lock until the returned function is called, for at most an hour. A failed renewal is logged, and the next
   * one follows in time.
   * @param {{ id: string, token: string }} lock Its id changes with the session's.
   */
  #keep(lock) {
    let renewals = 0;
    const renew = () => {
      renewals += 1;
      if (renewals >= RENEWALS_MAX) clearInterval(timer);
      return this.#client.channel.send(['SESSION.EXTEND', lock.id, lock.token, TTL_MILLISECONDS]).catch(() => {});
    };
    const timer = /** @type {any} */ (setInterval(renew, RENEWAL_MILLISECONDS)).unref();
    return () => clearInterval(timer);
  }
}

module.exports = { Locks };
