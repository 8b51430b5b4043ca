// SPDX-License-Identifier: Apache-2.0
'use strict';
const crypto = require('node:crypto');
const {
  changedKeys, cookieAge, copyData, dataKeys, hasExpired, isCarriedOver, merge, parseObject,
} = require('./data');
const { HoldfastError, SessionBusyError, hasCode, ignoring } = require('./errors');
const { copy } = require('./json');
const { Locks } = require('./locks');
const { Migration } = require('./migration');
const { Snapshot } = require('./snapshot');
const { remembersUsers, userIn } = require('./users');

/** @typedef {import('./data').Data} Data */
/** @typedef {import('./visit').Visit} Visit */
/** @typedef {import('./client').Options} Options */

const DEFAULT_IDLE_SECONDS = 7200;
const DEFAULT_ABSOLUTE_SECONDS = 30 * 86_400;
// The daemon's limit, ten years.
const LIFETIME_SECONDS_MAX = 315_360_000;
const SLIDE_SECONDS = 60;

/**
 * Ids have express-session's format, because apps store them in columns of that size.
 * @param {Visit} [visit]
 */
const newID = (visit) => visit?.options?.genid?.(visit.request) ?? crypto.randomBytes(24).toString('base64url');

/**
 * A read without headers is a lookup, or a request through plain session(). In that case, a save follows.
 * @type {(visit?: Visit) => Options}
 */
const readOptions = (visit) => ({
  ip: visit?.ip, ...(visit?.request.headers ? { slide: SLIDE_SECONDS } : { notouch: true }),
});

/** Decides which commands a read or a save needs. Sources/Drivers/README.md specifies the behavior. */
class Lifecycle {
  #store;
  #client;
  #settings;
  #migration;
  /** @type {boolean | undefined} */
  #hasRememberMe;

  /**
   * @param {any} store
   * @param {import('./client').Client} client
   * @param {import('./settings').Settings} settings
   */
  constructor(store, client, settings) {
    this.#store = store;
    this.#client = client;
    this.#settings = settings;
    this.locks = new Locks(client, settings);
    this.#migration = new Migration(client, settings);
  }

  /**
   * `open` belongs to an unfinished request. Passport has reported its login as saved, so the result includes it.
   * With `isOpening`, the read takes the request's lock or turn.
   * @param {string} id
   * @param {Visit} [visit]
   * @param {{ skipsBinding?: boolean, open?: Snapshot, isOpening?: boolean }} [how]
   * @returns {Promise<Data | undefined>}
   */
  async load(id, visit, { skipsBinding = false, open, isOpening = false } = {}) {
    const options = readOptions(visit);
    const read = () => {
      if (visit && isOpening) return this.locks.open(id, visit, options);
      return skipsBinding ? this.#client.lookUp(id) : this.#client.get(id, options);
    };
    let stored = await read();
    if (!stored && await this.#migration.adopt(id, (data) => this.#attributes(data, visit))) stored = await read();
    const snapshot = new Snapshot(id);
    snapshot.hasFormerData = typeof stored === 'object' && stored.isFormer;
    if (stored === 'superseded' || (stored === 'outdated' && visit?.snapshot)) {
      const empty = { cookie: { expires: null, originalMaxAge: null } };
      Object.assign(snapshot.attach(empty), { isGone: true, wasSuperseded: true });
      return empty;
    }
    if (typeof stored !== 'object') return undefined;
    const found = this.#client.decode(stored.data, 'a stored session');
    if (!found) return undefined;
    snapshot.record(found, stored.version);
    if (open?.id === id && open.deferred) {
      snapshot.record(JSON.parse(merge(JSON.stringify(open.deferred), open.text, stored.data)), stored.version);
      snapshot.isAhead = true;
      open.sharedKeys = changedKeys(open.deferred, open.data);
    }
    const session = copy(snapshot.data);
    snapshot.user = stored.user;
    const idle = this.#idle(session);
    snapshot.needsTouch = !options.slide && idle - stored.ttl / 1000 >= Math.min(SLIDE_SECONDS, idle / 10);
    snapshot.isCutShort = this.#slides(session) && idle - stored.ttl / 1000 > Math.min(2 * SLIDE_SECONDS, idle / 2);
    session.cookie = { ...session.cookie };
    // The stored expiry is outdated, because extending a session does not rewrite it.
    if (snapshot.age) session.cookie.expires = new Date(Date.now() + session.cookie.originalMaxAge);
    snapshot.attach(session);
    return session;
  }

  /**
   * With `defersData`, only the id and the user change. The request's data is then stored in one later write, so that
   * a failure cannot leave a login without the changes that follow it, such as a "second factor pending" mark.
   * With `mayUnlock`, the write may also release the request's lock.
   * @param {Snapshot} snapshot
   * @param {Data} session
   * @param {{ storesEmpty?: boolean, defersData?: boolean, mayUnlock?: boolean }} [how]
   * @returns {Promise<void>}
   */
  async save(snapshot, session, { storesEmpty = false, defersData = false, mayUnlock = false } = {}) {
    if (snapshot.isRetired) return;
    const source = snapshot.predecessor ?? snapshot;
    const user = this.#userIn(session, source);
    if (hasExpired(session.cookie)) {
      // Until the last save, the app can still give the cookie a lifetime.
      if (defersData) return;
      await this.destroy(snapshot);
      snapshot.isRetired = true;
    } else if (user && (snapshot.isLogin || (user !== this.#userIn(source.known, source) && user !== source.user))) {
      await this.login(snapshot, session, user, defersData);
    } else if (!user && this.#hasLostUser(source, session)) {
      await this.#logOut(snapshot, session, defersData);
    } else if (source.isGone) {
      snapshot.isGone = true;
    } else if (!source.isStored) {
      const needsData = snapshot.needsData || snapshot.visit?.options?.saveUninitialized === false;
      const isNeeded = storesEmpty || !needsData || dataKeys(session).length > 0;
      if (isNeeded && !defersData) await this.#create(snapshot, session, {});
    } else if (snapshot.predecessor?.hasFormerData && !source.user && !user) {
      if (!defersData) await this.#startOver(snapshot, session, source);
    } else if (snapshot.predecessor) {
      const movesDeadline = source.isCutShort || cookieAge(session.cookie) !== source.age;
      const options = { ip: snapshot.visit?.ip, ...this.#renewal(session, movesDeadline) };
      snapshot.isGone = !await this.#replace(source, snapshot, session, options, defersData ? source.data : session);
      if (defersData) snapshot.deferred = snapshot.capture(session);
      // The check fails if another request has replaced the id, and a change is therefore lost.
      else if (snapshot.isGone) await this.locks.save(source, source.serialize(session), { dryrun: true }, snapshot.visit);
    } else if (!defersData) {
      await this.#write(snapshot, session, mayUnlock);
    }
  }

  /** @type {(snapshot: Snapshot, session: Data, user: string, defersData: boolean) => Promise<void>} */
  async login(snapshot, session, user, defersData) {
    const source = snapshot.predecessor ?? snapshot;
    const { visit } = snapshot;
    // Only an id from regenerate() is kept: another may be planted, or express-session may not send its cookie.
    const needsID = visit !== undefined && !snapshot.predecessor;
    if (!visit && (snapshot.isStored || snapshot.isGone)) {
      throw new HoldfastError('ERR store.set() cannot change the user of a session; call store.login() in a request');
    }
    const target = needsID ? Object.assign(new Snapshot(newID(visit)), { visit }) : snapshot;
    const { limit, limitPolicy, bind } = this.#settings;
    const options = {
      ...this.#attributes(session, visit),
      user,
      login: true,
      limit: limit && [limit, limitPolicy.toUpperCase()],
      bind: bind !== 'off' && visit?.ip ? [visit.ip, bind.toUpperCase()] : undefined,
    };
    // Another user's identity must not stay in a session that this user's revocations cover.
    const empty = { cookie: session.cookie };
    const owner = source.user ?? this.#userIn(source.data, source) ?? user;
    const kept = owner === user ? { ...source.data, ...empty } : empty;
    try {
      const isMoved = source.isStored && !source.isGone
        && await this.#replace(source, target, session, options, defersData ? kept : session);
      if (!isMoved) await this.#create(target, defersData ? empty : session, options);
      if (defersData) target.deferred = target.capture(session);
    } catch (error) {
      // Without this, a later save could store the user's identity under the old id.
      copyData(copy(source.known), session);
      if (source.isStored && source !== snapshot) this.#switch(snapshot, source, session);
      else Object.assign(snapshot, { isLogin: false, needsData: true });
      throw error;
    }
    Object.assign(target, { user, isGone: false });
    if (needsID) this.#switch(snapshot, target, session);
  }

  /** @type {(snapshot: Snapshot, session: Data, change: (data: Data) => void) => Promise<void>} */
  async update(snapshot, session, change) {
    const { id, visit } = snapshot;
    for (let attempt = 0; attempt < this.#store.constructor.MERGES_MAX * 10; attempt += 1) {
      const current = await this.load(id, visit);
      const read = current && Snapshot.of(current, id);
      if (!current || !read?.isStored) throw new HoldfastError('NOSESSION');
      change(current);
      if (this.#userIn(current, read) !== this.#userIn(read.data, read)) {
        throw new HoldfastError('ERR store.update() cannot change the user of a session; call store.login()');
      }
      const text = JSON.stringify({ ...current, cookie: read.data.cookie });
      const isWritten = await this.locks.replace(id, text, read.version, visit).catch(ignoring('CONFLICT'));
      if (isWritten === false) throw new HoldfastError('NOSESSION');
      if (isWritten) {
        copyData(current, session);
        snapshot.record(JSON.parse(text), read.version);
        return;
      }
    }
    throw new HoldfastError('CONFLICT too many requests are writing this session');
  }

  /**
   * Revokes the session, including an id that `regenerate()` has not replaced yet.
   * @param {Snapshot} snapshot
   */
  async destroy(snapshot) {
    const source = snapshot.predecessor ?? snapshot;
    if (source.hasFormerData && source.user) {
      snapshot.isGone = true;
      throw new SessionBusyError('LOCKBUSY the session was not ended, because its id changed while the request waited');
    }
    if (source.isStored) await this.#client.destroy(source.id);
    snapshot.predecessor = undefined;
    if (snapshot.visit) snapshot.visit.hasLoggedOut = true;
  }

  /**
   * Revokes a session that this request has not read, so a migration may not have adopted it yet.
   * @param {string} id
   */
  async destroyByID(id) {
    await this.#migration.prepareRevocation(id, (data) => this.#attributes(data));
    await this.#client.destroy(id);
  }

  /**
   * Makes a stored session last as long as the cookie that the response is about to send.
   * @type {(snapshot: Snapshot, session: Data) => Promise<void>}
   */
  async renew(snapshot, session) {
    await this.#client.touch(snapshot.id, { ip: snapshot.visit?.ip, ...this.#renewal(session) });
    snapshot.isCutShort = false;
  }

  /** @type {(data: Data, source: Snapshot) => string | undefined} */
  #userIn(data, source) { return userIn(data, this.#settings, source.user); }

  /** @type {(source: Snapshot, session: Data) => boolean} */
  #hasLostUser(source, session) {
    if (this.#userIn(source.known, source)) return true;
    // After store.login(), the key that holds the identity is unknown, so only losing every key is a logout.
    const keys = dataKeys(source.known);
    return source.user !== undefined && keys.length > 0 && keys.every((key) => session[key] === undefined);
  }

  /** @type {(snapshot: Snapshot, session: Data, defersData: boolean) => Promise<void>} */
  async #logOut(snapshot, session, defersData) {
    await this.destroy(snapshot);
    if (snapshot.isStored) {
      // The remaining data is saved with the response. Passport discards it before that.
      this.#switch(snapshot, Object.assign(new Snapshot(newID(snapshot.visit)), { needsData: true }), session);
    } else {
      snapshot.needsData = true;
      await this.save(snapshot, session, { defersData });
    }
  }

  /**
   * Gives the request a new session object, because a session's id is read-only.
   * @type {(former: Snapshot, next: Snapshot, session: Data) => void}
   */
  #switch(former, next, session) {
    former.isRetired = true;
    const request = former.visit?.request;
    if (!request) return;
    const data = { ...session, cookie: {} };
    next.attach(data).isRetired = false;
    request.sessionID = next.id;
    this.#store.createSession(request, data);
    request.session.cookie = session.cookie;
    next.attach(request.session);
  }

  /** @type {(snapshot: Snapshot, session: Data, options: Options) => Promise<void>} */
  async #create(snapshot, session, options) {
    const { id, visit } = snapshot;
    const data = snapshot.capture(session);
    const text = JSON.stringify(data);
    try {
      await this.#client.create(text, { id, ...this.#attributes(session, visit), ...options });
    } catch (error) {
      if (!hasCode(error, 'IDTAKEN')) throw error;
      // The first reply was lost, or the app is overwriting a session that it has not read.
      const stored = await this.#client.get(id, { ip: visit?.ip });
      if (typeof stored === 'object' && options.user && stored.user !== options.user) throw error;
      snapshot.isGone = typeof stored !== 'object' || !await this.#client.set(id, text, {});
    }
    this.#saved(snapshot, data, 1);
  }

  /**
   * Stores only the request's own changes, because the former data may hold a login that the store cannot see.
   * @type {(snapshot: Snapshot, session: Data, source: Snapshot) => Promise<void>}
   */
  async #startOver(snapshot, session, source) {
    copyData(JSON.parse(merge(source.serialize(session), source.text, '{}')), session);
    snapshot.isGone = dataKeys(session).length === 0;
    if (!snapshot.isGone) await this.#create(snapshot, session, {});
  }

  /** @type {(snapshot: Snapshot, session: Data, mayUnlock: boolean) => Promise<void>} */
  async #write(snapshot, session, mayUnlock) {
    const { id, version, age, visit } = snapshot;
    if (snapshot.matches(session)) {
      const { needsTouch } = snapshot;
      Object.assign(snapshot, { deferred: undefined, needsTouch: false });
      // No data is lost and the response may have started, so a failed extension is only logged.
      const options = snapshot.isCutShort ? this.#renewal(session) : {};
      if (needsTouch) await this.#client.touch(id, { ip: visit?.ip, ...options }).catch(() => {});
      return;
    }
    const data = snapshot.capture(session);
    const hasNewAge = cookieAge(session.cookie) !== age;
    if (snapshot.isCutShort && !hasNewAge) await this.renew(snapshot, session);
    snapshot.isGone = !await this.#merge(snapshot, JSON.stringify(data), mayUnlock && !hasNewAge);
    if (snapshot.isGone) return;
    if (hasNewAge) await this.renew(snapshot, session);
    // The version stays, because Holdfast may have merged changes that this request has not seen.
    this.#saved(snapshot, data, version);
  }

  /**
   * Returns false if the session is gone.
   * @type {(snapshot: Snapshot, text: string, unlocks: boolean) => Promise<boolean>}
   */
  async #merge(snapshot, text, unlocks) {
    const { visit } = snapshot;
    const token = visit?.lock?.token;
    const unlock = unlocks && token !== undefined;
    try {
      const isWritten = await this.locks.save(snapshot, text, { token, unlock }, visit);
      if (isWritten && unlock) visit?.forgetLock();
      return isWritten;
    } catch (error) {
      // The error response must not replace the cookie of a concurrent login.
      snapshot.isGone = hasCode(error, 'LOCKBUSY') && error.message.includes(' a new ID');
      throw error;
    }
  }

  /**
   * Moves a session to the target's id in one step with the given contents. Returns false if the session is gone.
   * @type {(source: Snapshot, target: Snapshot, session: Data, options: Options, contents: Data) => Promise<boolean>}
   */
  async #replace(source, target, session, options, contents) {
    const { visit } = target;
    const mine = source.capture({ ...contents, cookie: session.cookie });
    const abandoned = target.predecessor?.abandoned;
    const owner = source.user ?? this.#userIn(source.data, source);
    const changesUser = Boolean(owner && options.user) && options.user !== owner;
    // A concurrent change, such as a passed second factor, must reach neither another user nor a session that was
    // meant to start empty.
    const keepsData = !changesUser && (!abandoned || isCarriedOver(abandoned, session, target.isLogin));
    let { version } = source;
    // Unchanged data is not sent, unless it has to replace a concurrent change.
    let data = source.matches(mine) && !source.isAhead ? undefined : mine;
    for (let attempt = 0; attempt < this.#store.constructor.MERGES_MAX; attempt += 1) {
      const text = data && JSON.stringify(data);
      const isMoved = await this.#client
        .regenerate(source.id, { id: target.id, version, data: text, token: visit?.lock?.token, ...options })
        .catch(ignoring('CONFLICT'));
      if (isMoved === false) return false;
      if (isMoved) {
        if (text && data !== mine) {
          copyData(JSON.parse(merge(source.serialize(session), JSON.stringify(mine), text)), session);
        }
        if (visit?.lock) visit.lock.id = target.id;
        if (visit) visit.superseded ??= source;
        target.user = source.user;
        this.#saved(target, data ?? mine, data ? version + 1 : version);
        return true;
      }
      const stored = await this.#client.get(source.id, { ip: visit?.ip });
      if (typeof stored !== 'object' || !parseObject(stored.data)) return false;
      ({ version } = stored);
      const myText = JSON.stringify(mine);
      if (keepsData && !visit?.lock?.isExclusive) await this.locks.save(source, myText, { dryrun: true }, visit);
      data = keepsData ? JSON.parse(merge(myText, source.text, stored.data)) : mine;
    }
    throw new HoldfastError('CONFLICT too many requests are writing this session');
  }

  /** @type {(snapshot: Snapshot, data: Data, version: number) => void} */
  #saved(snapshot, data, version) {
    snapshot.record(data, version);
    if (snapshot.visit) snapshot.visit.hasWritten = true;
  }

  /** @param {Data} session */
  #idle(session) {
    const idle = this.#store.idleSeconds ?? cookieAge(session.cookie) ?? DEFAULT_IDLE_SECONDS;
    return Math.ceil(Math.min(idle, this.#absolute(session)));
  }

  /** @param {Data} session */
  #absolute(session) {
    const { idleSeconds = 0, absoluteSeconds } = this.#store;
    const seconds = absoluteSeconds ?? Math.max(DEFAULT_ABSOLUTE_SECONDS, idleSeconds, cookieAge(session.cookie) ?? 0);
    return Math.ceil(Math.min(seconds, LIFETIME_SECONDS_MAX));
  }

  /**
   * express-session renews `maxAge` whenever it sends the cookie, so only `days` may end the session earlier.
   * @param {Data} session
   */
  #slides(session) { return !this.#store.absoluteSeconds && cookieAge(session.cookie) !== undefined; }

  /**
   * The options that apply the lifetimes to a stored session. The margin makes the next extension a rare event.
   * @type {(session: Data, movesDeadline?: boolean) => Options}
   */
  #renewal(session, movesDeadline = true) {
    const absolute = Math.min(this.#absolute(session) + DEFAULT_ABSOLUTE_SECONDS, LIFETIME_SECONDS_MAX);
    return { idle: this.#idle(session), absolute: movesDeadline && this.#slides(session) && absolute };
  }

  /** @type {(session: Data, visit?: Visit) => Options} */
  #attributes(session, visit) {
    const absolute = this.#absolute(session);
    // A scan of the loaded modules is too slow for every write, and apps set up their logins before they serve.
    this.#hasRememberMe ??= Boolean(this.#settings.onRevoke) || remembersUsers(this.#settings);
    // The flag describes the app, and tells `holdfast sessions logout` that a cookie can undo it.
    const meta = JSON.stringify({ userAgent: visit?.userAgent, remember_me: this.#hasRememberMe || undefined });
    return { idle: this.#idle(session), absolute, ip: visit?.ip, meta: meta === '{}' ? undefined : meta };
  }
}

module.exports = { Lifecycle };
