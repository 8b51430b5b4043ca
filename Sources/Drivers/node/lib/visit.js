// SPDX-License-Identifier: Apache-2.0
'use strict';
const net = require('node:net');

const USER_AGENT_LENGTH_MAX = 256;

/** @type {WeakMap<object, Visit>} */
const visits = new WeakMap();

/** The state of one request, which outlives the session objects that logins and logouts replace. */
class Visit {
  /**
   * Known only to `store.middleware()`.
   * @type {{ rolling?: boolean, saveUninitialized?: boolean, genid?: (request: any) => string, cookie?: any }
   *   | undefined}
   */
  options;
  /** @type {import('./snapshot').Snapshot | undefined} The snapshot of the newest session object. */
  snapshot;
  /** @type {import('./snapshot').Snapshot | undefined} The first session whose id this request has replaced. */
  superseded;
  /** @type {import('./snapshot').Snapshot | undefined} The last stored session that `generate()` has replaced. */
  replaced;
  /** @type {{ id: string, token: string, isExclusive: boolean } | undefined} The lock, or else the turn. */
  lock;
  /** @type {(() => void) | undefined} */
  stopRenewal;
  /** @type {{ locks: boolean, waitSeconds?: number } | undefined} The route's own choice. */
  lockPolicy;
  /** @type {any} The Express app whose `trust proxy` setting applies if Express does not handle the request. */
  app;
  /** The request belongs to a WebSocket or to Socket.IO, so its response does not mark the end of its work. */
  isSocket = false;
  isInPassportLogin = false;
  isWatched = false;
  isClosed = false;
  /** The response sets or deletes one of the store's cookies. */
  isPrivate = false;
  hasWritten = false;
  hasFailed = false;
  hasLoggedOut = false;
  pendingCount = 0;
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();

  /** @param {any} request */
  constructor(request) {
    this.request = request;
    this.response = request.res;
  }

  /** @param {object} request */
  static of(request) {
    const visit = visits.get(request) ?? new Visit(request);
    visits.set(request, visit);
    return visit;
  }

  /** @returns {string | undefined} The client address according to Express's `trust proxy` setting. */
  get ip() {
    const { request, app } = this;
    const forwarded = () => app?.request && request.socket
      && Reflect.get(app.request, 'ip', Object.create(request, { app: { value: app } }));
    const [address] = `${request.ip ?? forwarded() ?? request.socket?.remoteAddress}`.split('%');
    return net.isIP(address) ? address : undefined;
  }

  /** Express also routes an absolute URL and repeated slashes, which must not avoid a lock. */
  get path() {
    const [target] = `${this.request.originalUrl ?? this.request.url ?? ''}`.split('?', 1);
    return target.replace(/^\w+:\/\/[^/]*/, '').replace(/[/\\]+/g, '/');
  }

  /** The session is read before Express routes the request, so turns go by the path. */
  get route() { return `${this.request.method} ${this.path}`; }

  /** The route for a log. A path could hold a secret. */
  get label() { return `${this.request.method} ${this.request.route?.path ?? ''}`.trim(); }

  /** Whether the session is certain to be saved before the response. */
  get savesLater() { return this.isWatched && !this.isSocket && !this.response.headersSent; }

  /** @returns {string | undefined} */
  get userAgent() { return this.request.headers?.['user-agent']?.slice(0, USER_AGENT_LENGTH_MAX) || undefined; }

  /** Ends the lock's renewals, and returns it. */
  forgetLock() {
    const { lock } = this;
    this.stopRenewal?.();
    this.lock = undefined;
    return lock;
  }

  /**
   * Runs the request's writes in order, because an app need not wait for one save before it starts another.
   * @template T
   * @param {() => Promise<T>} work
   */
  enqueue(work) {
    this.pendingCount += 1;
    const result = this.#queue.then(work).finally(() => { this.pendingCount -= 1; });
    this.#queue = result.catch(() => { this.hasFailed = true; });
    return result;
  }

  /**
   * Tracks calls of Passport's `req.login()`. From the data alone, a second login of the same user looks like an id
   * rotation, which must fail after a revocation.
   */
  watchPassport() {
    for (const name of ['login', 'logIn']) {
      /** @type {unknown} */
      let current;
      /** @param {any} method */
      const set = (method) => {
        current = typeof method !== 'function' || method === current ? method : (/** @type {unknown[]} */ ...args) => {
          this.isInPassportLogin = true;
          try {
            return method.apply(this.request, args);
          } finally {
            this.isInPassportLogin = false;
          }
        };
      };
      set(this.request[name]);
      Object.defineProperty(this.request, name, { get: () => current, set, configurable: true });
    }
  }
}

module.exports = { Visit };
