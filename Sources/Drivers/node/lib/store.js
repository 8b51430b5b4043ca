// SPDX-License-Identifier: Apache-2.0
'use strict';
const { callBack, requireCallback } = require('./callbacks');
const { Channel } = require('./channel');
const { Client } = require('./client');
const { HoldfastError, RememberMeError } = require('./errors');
const { Events } = require('./events');
const { Lifecycle } = require('./lifecycle');
const { Requests } = require('./requests');
const { isWait, settingsFrom } = require('./settings');
const { Snapshot } = require('./snapshot');
const { idOf, remembersUsers, requireKnownLogins, userID, userIn, userName } = require('./users');
const { Visit } = require('./visit');
const { warnOnce } = require('./warnings');
const { Watches } = require('./watches');

/** @typedef {import('./data').Data} Data */
/** @typedef {import('../index').User} User */
/** @typedef {import('../index').Revocation} Revocation */
/** @typedef {import('./callbacks').Callback} Callback */

/** @param {string} method */
const refuseListing = (method) => Promise.reject(new HoldfastError(
  `ERR store.${method}() is not supported, because Holdfast never lists session ids; call store.devices()`));

/**
 * Returns a middleware that sets a route's lock policy.
 * @param {Visit['lockPolicy']} policy
 * @returns {(request: any, response: unknown, next: (error?: Error) => void) => void}
 */
const choosing = (policy) => (request, _, next) => {
  if (request.session) {
    return next(new TypeError('holdfast-sessions: mount withLock() and withoutLock() before store.middleware()'));
  }
  Visit.of(request).lockPolicy = policy;
  return next();
};

/**
 * Returns the store class for a copy of express-session. index.d.ts documents the public methods.
 * @param {any} expressSession
 * @returns {any}
 */
module.exports = (expressSession) => class HoldfastStore extends expressSession.Store {
  static MERGES_MAX = 200;
  static ANSWER_MILLISECONDS = 25_000;

  #settings;
  #client;
  #lifecycle;
  #requests;
  #events;
  #watches;
  /** @type {((request: object) => void) | undefined} */
  #generate;
  /** @type {Visit | undefined} The request that is calling `get()`, to which express-session passes only an id. */
  #reader;
  /** @type {WeakMap<object, unknown>} The Express app of each server's latest request. */
  #apps = new WeakMap();

  /**
   * @param {any} [target]
   * @param {Partial<import('../index').Options>} [options]
   */
  constructor(target = {}, options = {}) {
    super();
    const isClient = typeof target.sendCommand === 'function' || typeof target.call === 'function';
    const first = typeof target === 'string' ? { url: target } : isClient ? { client: target } : target;
    const settings = settingsFrom({ ...first, ...options });
    this.client = settings.client;
    this.idleSeconds = settings.idleSeconds;
    this.absoluteSeconds = settings.days && settings.days * 86_400;
    const { timeoutSeconds } = settings;
    const timeout = () => (timeoutSeconds ? timeoutSeconds * 1000 : HoldfastStore.ANSWER_MILLISECONDS);
    this.#settings = settings;
    this.#client = new Client(new Channel(settings, timeout));
    this.#lifecycle = new Lifecycle(this, this.#client, settings);
    this.#requests = new Requests(this.#client, this.#lifecycle, settings);
    this.#events = new Events(this.#client.channel);
    this.#watches = new Watches(this.#client, this.#events);
  }

  /** @param {any} options */
  middleware(options) {
    const misplaced = ['lock', 'lockPaths', 'lockWaitSeconds', 'lastWriteWins'].find((name) => name in (options ?? {}));
    if (misplaced) {
      warnOnce(this.#settings.logger, `ignoring the option ${misplaced} of middleware(); pass it to the store`);
    }
    const all = { resave: false, saveUninitialized: false, ...options, store: this };
    const middleware = expressSession(all);
    if ((options?.store ?? this) !== this) {
      warnOnce(this.#settings.logger, 'ignoring the option store of middleware(); to read that store, set fallback');
    }
    return (/** @type {any} */ request, /** @type {any} */ response, /** @type {Callback} */ next) => {
      if (request.session) return next();
      // WebSocket servers pass a placeholder response. Socket.IO, which sets `_query`, keeps a long poll open.
      const hasResponse = typeof response.once === 'function';
      const isSocket = !hasResponse || request._query?.EIO !== undefined;
      const isClosed = Boolean(response.writableEnded || response.destroyed);
      const server = request.socket?.server;
      if (server && request.app) this.#apps.set(server, request.app);
      const visit = Object.assign(Visit.of(request), { options: all, app: this.#apps.get(server), isSocket, isClosed });
      visit.response = hasResponse ? response : undefined;
      visit.response?.once('close', () => {
        visit.isClosed = true;
        this.#requests.close(visit);
      });
      return this.#asReader(visit, () => middleware(request, response, (/** @type {any} */ error) => {
        // express-session also calls this if the save at the end of a streamed response fails.
        const headers = error instanceof HoldfastError && !response.headersSent ? error.headers : {};
        for (const [name, value] of Object.entries(headers)) visit.response?.setHeader(name, value);
        next(error);
      }));
    };
  }

  /** @param {{ waitSeconds?: number }} [options] */
  withLock({ waitSeconds } = {}) {
    if (waitSeconds !== undefined && !isWait(waitSeconds)) {
      throw new TypeError('holdfast-sessions: the option waitSeconds must be a number from 0 to 3600');
    }
    return choosing({ locks: true, waitSeconds });
  }

  withoutLock() { return choosing({ locks: false }); }

  // The interface that express-session calls.

  /**
   * Never skips the binding check: a call without a known request may still be for a visitor's cookie.
   * @type {(id: string, done?: Callback) => Promise<any> | void}
   */
  get(id, done) {
    const visit = this.#reader?.request.sessionID === id ? this.#reader : undefined;
    return callBack(this.#requests.load(id, visit), done);
  }

  /** @type {(id: string, session: Data, done?: Callback) => Promise<any> | void} */
  set(id, session, done) { return this.#save(id, session, done); }

  /** @type {(id: string, session: Data, done?: Callback) => Promise<any> | void} */
  #save(id, session, done) {
    // Only the request that called regenerate() can store its new id, even if the app passes a copy of the session.
    const open = this.#requests.regenerated.get(id)?.snapshot;
    const snapshot = Snapshot.of(session, id, open?.predecessor && open);
    const { visit } = snapshot;
    if (!visit) return callBack(this.#lifecycle.save(snapshot, session), done);
    return callBack(visit.enqueue(async () => {
      // Passport saves in the middle of req.login(), before the app has made its other changes.
      const defersData = snapshot.isLogin && visit.savesLater;
      try {
        await this.#lifecycle.save(snapshot, session, { defersData, mayUnlock: !defersData });
      } finally {
        if (!defersData) await this.#requests.unlock(visit);
      }
    }), done);
  }

  /**
   * Extends the session unless the read has done so, and stores a new `maxAge`, which express-session does not save.
   * @type {(id: string, session: Data, done?: Callback) => Promise<any> | void}
   */
  touch(id, session, done) {
    const snapshot = Snapshot.of(session, id);
    if (!snapshot.isStored && !snapshot.isGone) return callBack(this.#client.touch(id, {}), done);
    // A subclass that overrides set() must see every write, and nothing else.
    if (snapshot.matches(session)) return this.#save(id, session, done);
    return this.set(id, session, done);
  }

  /** @type {(id: string, done?: Callback) => Promise<any> | void} */
  destroy(id, done) {
    const visit = this.#reader?.snapshot?.id === id ? this.#reader : this.#requests.regenerated.get(id);
    const snapshot = visit?.snapshot;
    if (!visit || snapshot?.id !== id) return callBack(this.#lifecycle.destroyByID(id), done);
    return callBack(visit.enqueue(async () => {
      await this.#lifecycle.destroy(snapshot);
      snapshot.isRetired = true;
    }), done);
  }

  /** @param {Callback} [done] */
  all(done) { return callBack(refuseListing('all'), done); }

  /** @param {Callback} [done] */
  ids(done) { return callBack(refuseListing('ids'), done); }

  /** @param {Callback} [done] */
  length(done) { return callBack(this.#client.countSessions(), done); }

  /** @param {Callback} [done] */
  clear(done) {
    return callBack(this.#client.logOutAllUsers().then((revocation) => {
      if (!remembersUsers(this.#settings)) return revocation;
      throw new RememberMeError(revocation, 'clear() does not call onRevoke, so invalidate all tokens yourself');
    }), done);
  }

  /**
   * Leaves the old id to the next save, which is the first to know whether this is a login, a rotation or a logout.
   * @type {(request: any, done: Callback) => void}
   */
  regenerate(request, done) {
    const visit = Visit.of(request);
    if (!visit.isWatched || visit.response.headersSent) {
      // No save is certain to follow, so the old id must be revoked now.
      super.regenerate(request, done);
      return;
    }
    const isLogin = visit.isInPassportLogin;
    callBack(visit.enqueue(async () => {
      const { session } = request;
      const former = session && Snapshot.of(session, request.sessionID);
      this.generate(request);
      const next = Object.assign(Snapshot.of(request.session, request.sessionID), { isLogin });
      if (!former || former.isRetired) return;
      // A superseded session has a placeholder cookie, which the app may copy along with the data.
      if (former.isGone && !former.isStored) Object.assign(session.cookie, request.session.cookie);
      if (former.wasSuperseded) Object.assign(former, { isGone: false, needsData: true });
      Object.assign(next, { predecessor: former.predecessor ?? former, needsData: former.needsData });
      Object.assign(former, { isRetired: true, abandoned: session });
      this.#requests.remember(next.id, visit);
    }), done);
  }

  /** @type {(request: any, data: Data) => Data} */
  createSession(request, data) {
    const snapshot = Snapshot.of(data, request.sessionID, Visit.of(request).snapshot);
    super.createSession(request, data);
    this.#adopt(request, snapshot);
    return request.session;
  }

  /** express-session assigns this method, and calls it for every new session. */
  set generate(generate) {
    requireKnownLogins(this.#settings);
    this.#generate = generate;
  }

  get generate() {
    return (/** @type {any} */ request) => {
      (this.#generate ?? super.generate).call(this, request);
      const visit = Visit.of(request);
      const [former, next] = [visit.snapshot, new Snapshot(request.sessionID)];
      if (former?.isStored) visit.replaced = former;
      // The next save still has to end the id that an earlier regenerate() gave up.
      if (former?.predecessor && !former.isRetired) {
        next.predecessor = former.predecessor;
        this.#requests.remember(next.id, visit);
      }
      this.#adopt(request, next);
    };
  }

  // The interface that apps call.

  /** @type {(id: string) => Promise<Data | undefined>} */
  lookUp(id) { return this.#requests.lookUp(id); }

  /** @type {(request: any, user: User) => Promise<void>} */
  async login(request, user) {
    const name = userName(user);
    await Visit.of(request).enqueue(() => {
      const { session } = request;
      const snapshot = this.#snapshotOf(request);
      if (snapshot.isGone && !snapshot.isStored) {
        // Replaces the placeholder cookie of a superseded session with one that has the app's settings.
        const scratch = Object.create(request);
        (this.#generate ?? super.generate).call(this, scratch);
        session.cookie = scratch.session.cookie;
      }
      return this.#lifecycle.login(snapshot, session, name, Visit.of(request).savesLater);
    });
  }

  /** @type {(request: any, change: (data: Data) => void) => Promise<void>} */
  async update(request, change) {
    const visit = Visit.of(request);
    await visit.enqueue(async () => {
      await this.#lifecycle.save(this.#snapshotOf(request), request.session, { storesEmpty: true });
      await this.#lifecycle.update(this.#snapshotOf(request), request.session, change);
    });
  }

  /** @type {(user: User, request?: any) => Promise<import('../index').Device[]>} */
  async devices(user, request) {
    const id = request && await this.#storedID(request);
    const current = id && await this.#client.get(id, { ip: Visit.of(request).ip, notouch: true, full: true });
    return this.#client.list(this.#nameOf(user, request), current?.handle);
  }

  /** @type {(user: User, handle: string) => Promise<Revocation>} */
  async revoke(user, handle) {
    return this.#forgetting(userName(user), () => this.#client.kill(userName(user), handle));
  }

  /** @type {(request: any) => Promise<Revocation>} */
  async logoutOthers(request) {
    await this.#storedID(request);
    const user = request.session && (this.#snapshotOf(request).user ?? userIn(request.session, this.#settings));
    return this.logoutEverywhere(user, request);
  }

  /** @type {(user: User, except?: any) => Promise<Revocation>} */
  async logoutEverywhere(user, except) {
    const request = typeof except === 'string' ? this.#requests.regenerated.get(except)?.request : except;
    const id = request ? await this.#storedID(request) : except;
    const name = this.#nameOf(user, request);
    return this.#forgetting(name, () => this.#client.logOutAll(name, id || undefined));
  }

  /** @type {(user: User, request?: any) => Promise<number>} */
  async countFailedLogin(user, request) {
    const name = typeof user === 'object' ? idOf(user) ?? user : user;
    return this.#client.countFailure(name, request && Visit.of(request).ip);
  }

  /** @type {(callback: (event: import('../index').RevocationEvent) => unknown) => () => void} */
  onRevocation(callback) {
    requireCallback(callback);
    return this.#events.listen(callback);
  }

  /** @type {(target: any, callback: () => unknown) => () => void} */
  watch(target, callback) {
    requireCallback(callback);
    return this.#watches.add(typeof target === 'string' ? target : target.sessionID ?? '', callback);
  }

  close() {
    this.#watches.close();
    this.#events.close();
    this.#client.channel.close();
  }

  /**
   * The session names the request's own user, whatever `serializeUser` made of the object.
   * @type {(user: User, request?: any) => string}
   */
  #nameOf(user, request) {
    const isOwn = typeof user === 'object' && request?.session && user === request.user;
    return (isOwn && userID(this.#settings.userFrom(request.session))) || userName(user);
  }

  /**
   * Invalidates the user's remember-me tokens and revokes the sessions. Throws afterward if the tokens are left.
   * @type {(user: string, revoke: () => Promise<Revocation>) => Promise<Revocation>}
   */
  async #forgetting(user, revoke) {
    const { onRevoke } = this.#settings;
    await onRevoke?.(user);
    const revocation = await revoke();
    if (!onRevoke && remembersUsers(this.#settings)) throw new RememberMeError(revocation);
    return revocation;
  }

  /** @param {any} request */
  #snapshotOf(request) {
    return Object.assign(Snapshot.of(request.session, request.sessionID), { visit: Visit.of(request) });
  }

  /**
   * Completes a pending login or rotation, so that Holdfast knows the request's id.
   * @param {any} request
   * @returns {Promise<string | undefined>}
   */
  async #storedID(request) {
    if (!request.session) return undefined;
    await this.#requests.flush(Visit.of(request), true);
    const snapshot = this.#snapshotOf(request);
    return snapshot.isStored && !snapshot.isGone ? snapshot.id : undefined;
  }

  /** @type {(request: any, snapshot: Snapshot) => void} */
  #adopt(request, snapshot) {
    const visit = Visit.of(request);
    const { session } = request;
    const { lock, lockPaths, bind } = this.#settings;
    if (request.res && !visit.options && (lock || lockPaths.length > 0 || visit.lockPolicy || bind !== 'off')) {
      throw new TypeError('holdfast-sessions: lock, lockPaths and bind require store.middleware(), not session()');
    }
    // A request that reloads its session may have seen the data before.
    if (visit.snapshot && !visit.snapshot.wasSuperseded) snapshot.wasSuperseded = false;
    visit.snapshot = Object.assign(snapshot.attach(session), { visit });
    this.#requests.watch(visit);
    for (const name of ['reload', 'destroy'].filter((each) => typeof session[each] === 'function')) {
      const method = session[name];
      const value = (/** @type {Callback} */ done) => this.#asReader(visit, () => method.call(session, done));
      Object.defineProperty(session, name, { value, configurable: true, writable: true });
    }
  }

  /** @type {<T>(visit: Visit, work: () => T) => T} */
  #asReader(visit, work) {
    const outer = this.#reader;
    this.#reader = visit;
    try {
      return work();
    } finally {
      this.#reader = outer;
    }
  }
};
