// SPDX-License-Identifier: Apache-2.0
import session = require('express-session');

/** A user's name or id, or an object with `id` or `_id`, such as Passport's `req.user`. */
export type User = string | number | object;

/** The contents of a session. */
export type SessionData = Record<string, any>;

/** A request that has passed through express-session. */
export interface SessionRequest {
  session: any;
  sessionID: string;
}

/** A connected node-redis or ioredis client. */
export type RedisClient = { call(...args: any[]): Promise<unknown> } | { sendCommand(args: any): Promise<unknown> };

/** Reads the sessions of the app's previous store. */
export interface Fallback {
  /** The date of the switch, such as `"2026-03-01"`. The fallback ends 30 days later. */
  since: Date | string;
  /** Returns the live session for an id that Holdfast does not know. An error fails the request. */
  read(id: string): OldSession | null | undefined | Promise<OldSession | null | undefined>;
  /** Deletes the old record once Holdfast has adopted or refused it. An error is logged. */
  remove?(id: string): unknown;
}

/** A session of the previous store. */
export interface OldSession {
  /** The session as that store returns it, including `cookie`. Null or undefined means that there is none. */
  data: SessionData | null | undefined;
  /** The default is the result of `userFrom`. */
  user?: User | null;
}

/** The store's settings. README.md lists the defaults. */
export interface Options {
  /** A socket path, a `unix://`, `redis://` or `rediss://` URL, or `memory://`. */
  url?: string;
  /** A name of the app's own, or `-` to keep the sessions of one existing app that had no name. */
  sessionNamespace: string;
  /** A client to use for commands. Revocation events still need `url`. */
  client?: RedisClient;
  /** Overrides the password in `url`. */
  password?: string;
  /** The RESP version for `url`. */
  protocol?: 2 | 3;
  /** Options for `tls.connect`, such as `ca`. */
  tls?: object;
  /** How long to wait for a reply. */
  timeoutSeconds?: number;
  /** One idle timeout for all sessions, instead of each cookie's `maxAge`. */
  idleSeconds?: number;
  /** The absolute lifetime. Without it, a session is not cut off before its cookie expires. */
  days?: number;
  /**
   * By default, the requests of one session take turns, and a save that would lose a change fails. True locks the
   * session in every request, and requires `middleware()`. With false, the last write to a key wins.
   */
  lock?: boolean;
  /** How long a request waits for another one's lock. With 0, it fails immediately. The default is 5. */
  lockWaitSeconds?: number;
  /** Requests whose path starts with one of these lock their session. Requires `middleware()`. */
  lockPaths?: string[];
  /** Session keys for which concurrent changes are no conflict. */
  lastWriteWins?: string[];
  /** The maximum number of sessions per user. */
  limit?: number;
  /** Whether a login above the limit revokes the oldest session or fails. */
  limitPolicy?: 'evict' | 'reject';
  /** Binds a session to the IP address of its login. Requires `middleware()`. */
  bind?: 'off' | 'report' | 'enforce';
  /**
   * The session key that holds the user, or false if the app has no logins or calls `login()`. The middleware
   * requires it, unless Passport is loaded or `userFrom` is set.
   */
  userKey?: string | false;
  /** Returns a session's user. The default reads `userKey` and Passport's entry. */
  userFrom?: (session: SessionData) => string | number | null | undefined;
  /** The values of `userKey` or `userFrom` that mark a guest. The default is `[0]`. */
  guestIDs?: Array<string | number>;
  /** The cookies to delete at logout: names, or a name with the options for `res.clearCookie`. */
  rememberCookies?: Array<string | {
    name: string; path?: string; domain?: string; secure?: boolean; sameSite?: 'lax' | 'strict' | 'none';
    partitioned?: boolean;
  }>;
  /** Invalidates a user's remember-me tokens. It runs before a helper revokes that user's sessions. */
  onRevoke?: (user: string) => unknown;
  /** Adopts connect-redis sessions. `database` applies to `url`; a `client` keeps its own. */
  migrate?: boolean | { prefix?: string; database?: number };
  /** Adopts the sessions of any other express-session store. */
  fallback?: Fallback;
  /** Receives outages, configuration errors, ignored options and unreadable sessions. */
  logger?: { error(message: string): void };
}

/** One of a user's sessions. Times are in milliseconds. */
export interface Device {
  /** Identifies the session for `revoke()`. It is not a credential. */
  handle: string;
  created: number;
  /** The last activity, accurate to a minute. */
  seen: number | null;
  ttl: number;
  ip: string | null;
  /** The JSON text that `userAgent` comes from. */
  meta: string | null;
  userAgent: string | null;
  current: boolean;
}

/** The result of a revocation. */
export interface Revocation {
  /** The number of sessions that ended. */
  count: number;
  /** A `pending` revocation is in effect, but not yet safe from a failover. Holdfast retries it. */
  state: 'confirmed' | 'pending';
}

/** A revocation on any host. Fields that do not apply to the type are null. */
export interface RevocationEvent {
  /** `missed` means that events may have been lost. It also follows each successful subscription. */
  type: 'session' | 'user' | 'all' | 'missed';
  /** For `session`: the session that ended. */
  handle: string | null;
  /** For `session`: `destroyed`, `killed`, `logout`, `evicted` or `regenerated`. */
  reason: string | null;
  /** For `user`: whose sessions ended. */
  user: string | null;
  /** For `user`: the handle of a session that remains. */
  except: string | null;
}

/** A command failed. */
export class HoldfastError extends Error {
  /** Holdfast's error code, `TIMEOUT` or `CONNECTION`. */
  code: string;
  /** The HTTP status that Express sends for this error. */
  status: number;
  /** The headers that Express sends for this error. */
  headers: Record<string, string>;
}

/** Sessions are temporarily unavailable. Express sends status 503 with `Retry-After`. */
export class UnavailableError extends HoldfastError {}

/** Another request held the session's lock for too long, changed the same key, or replaced the id. */
export class SessionBusyError extends UnavailableError {}

/** A login was rejected because the user has too many sessions. Express sends status 409. */
export class SessionLimitError extends HoldfastError {}

/** The sessions were revoked, but the app has remember-me cookies whose tokens `onRevoke` has not invalidated. */
export class RememberMeError extends HoldfastError {
  revocation: Revocation;
}

/** A store for express-session that uses Holdfast's native sessions. */
export class HoldfastStore extends session.Store {
  /** The default timeout. */
  static ANSWER_MILLISECONDS: number;
  /** The maximum attempts of a login that conflicts with other writes. `update()` makes ten times as many. */
  static MERGES_MAX: number;

  /** @throws {TypeError} If a setting is missing or invalid. */
  constructor(options: Options);
  constructor(clientOrURL: RedisClient | string, options: Options);

  readonly client: RedisClient | undefined;
  idleSeconds: number | undefined;
  absoluteSeconds: number | undefined;

  /** Returns express-session's middleware for this store. `resave` and `saveUninitialized` default to false. */
  middleware(
    options: Omit<Parameters<typeof session>[0] & {}, 'store'>,
  ): (request: any, response: any, next: (error?: unknown) => void) => void;

  /** Returns a middleware for routes that lock their session. Mount it before `middleware()`. */
  withLock(options?: { waitSeconds?: number }): (request: any, response: any, next: (error?: unknown) => void) => void;

  /** Returns a middleware for routes that take neither the lock nor a turn. Mount it before `middleware()`. */
  withoutLock(): (request: any, response: any, next: (error?: unknown) => void) => void;

  // Without `done`, these return a promise.
  get(id: string, done?: (error: any, session?: any) => void): any;
  set(id: string, session: any, done?: (error?: any) => void): any;
  touch(id: string, session: any, done?: (error?: any) => void): any;
  destroy(id: string, done?: (error?: any) => void): any;

  /** Always fails, because Holdfast never lists session ids. Use `devices()`. */
  all(done?: (error: any, sessions?: any) => void): any;

  /** Always fails, like `all()`. */
  ids(done?: (error: any, ids?: string[]) => void): any;

  /** Counts the live sessions in the store's namespace. Returns a promise without `done`. */
  length(done?: (error: any, length?: number) => void): any;

  /**
   * Revokes the sessions of all apps that share the daemon's key prefix, without calling `onRevoke`. Only an
   * administrator of the daemon may do that, and only with the namespace `-`. Returns a promise without `done`.
   */
  clear(done?: (error?: any, result?: Revocation) => void): any;

  /**
   * Reads a session without extending it or checking its IP binding, which `get()` enforces. It is meant for jobs:
   * never pass an id that a visitor sent.
   */
  lookUp(id: string): Promise<SessionData | undefined>;

  /**
   * Assigns the session to a user and gives it a new id. Passport logins do not need this.
   * If the login fails, the request's unsaved changes are discarded.
   * @throws {SessionLimitError} If the limit rejects the login.
   */
  login(request: SessionRequest, user: User): Promise<void>;

  /** Applies `change` to the stored session atomically. It runs again after a conflict. */
  update(request: SessionRequest, change: (session: SessionData) => void): Promise<void>;

  /** Lists a user's sessions. The session of `request` is marked as current. */
  devices(user: User, request?: SessionRequest): Promise<Device[]>;

  /** Revokes one session of a user. */
  revoke(user: User, handle: string): Promise<Revocation>;

  /**
   * Revokes the other sessions of the request's user, such as after a password change.
   * @throws {TypeError} If nobody is logged in.
   */
  logoutOthers(request: SessionRequest): Promise<Revocation>;

  /** Revokes a user's sessions, except the given request's or id's. */
  logoutEverywhere(user: User, except?: SessionRequest | string): Promise<Revocation>;

  /** Counts a failed login. Returns the user's failures today. */
  countFailedLogin(user: User, request?: SessionRequest): Promise<number>;

  /**
   * Passes the revocations of all hosts to `callback`, and keeps the process alive, until the result is called.
   * @throws {TypeError} If the store has a `client` but no `url`.
   */
  onRevocation(callback: (event: RevocationEvent) => unknown): () => void;

  /**
   * Calls back once when a request's or id's session has ended or has a new id, or if there is no such session.
   * An outage does not count. Call the result to cancel.
   * @throws {TypeError} If the store has a `client` but no `url`.
   */
  watch(session: { sessionID?: string } | string, callback: () => unknown): () => void;

  /** Cancels all watches and revocation callbacks, and closes the connections that the store opened for `url`. */
  close(): void;
}
