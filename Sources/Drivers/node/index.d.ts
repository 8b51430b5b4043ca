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

/** The store's settings. README.md lists the defaults. */
export interface Options {
  /** A socket path, a `unix://`, `redis://` or `rediss://` URL, or `memory://`. */
  url?: string;
  /** A client to use instead of `url`. */
  client?: RedisClient;
  /** Overrides the password in `url`. */
  password?: string;
  /** The RESP version for `url`. */
  protocol?: 2 | 3;
  /** Options for `tls.connect`, such as `ca`. */
  tls?: object;
  /** How long to wait for a reply or a lock. */
  timeoutSeconds?: number;
  /** One idle timeout for all sessions, instead of each cookie's `maxAge`. */
  idleSeconds?: number;
  /** The absolute lifetime. */
  days?: number;
  /** Makes requests of one session wait for each other. Requires `middleware()`. */
  lock?: boolean;
  /** The maximum number of sessions per user. */
  limit?: number;
  /** Whether a login above the limit revokes the oldest session or fails. */
  limitPolicy?: 'evict' | 'reject';
  /** Binds a session to the IP address of its login. Requires `middleware()`. */
  bind?: 'off' | 'report' | 'enforce';
  /** Returns the user who is logged in to a session. The default reads Passport's entry. */
  userFrom?: (session: SessionData) => string | number | null | undefined;
  /** The cookies to delete at logout: names, or a name with the options for `res.clearCookie`. */
  rememberCookies?: Array<string | { name: string; path?: string; domain?: string; secure?: boolean }>;
  /** Invalidates a user's remember-me tokens. It runs before `end()` and `logOutEverywhere()`. */
  onRevoke?: (user: string) => unknown;
  /** Adopts connect-redis sessions. `database` applies to `url`; a `client` keeps its own. */
  migrate?: boolean | { prefix?: string; database?: number };
  /** Receives outages, configuration errors and unreadable sessions. */
  logger?: { error(message: string): void };
}

/** One of a user's sessions. Times are in milliseconds. */
export interface Device {
  /** Identifies the session for `end()`. It is not a credential. */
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

/** A command failed. */
export class HoldfastError extends Error {
  /** Holdfast's error code, `TIMEOUT` or `CONNECTION`. */
  code: string;
  /** The HTTP status that Express sends for this error. */
  status: number;
}

/** Sessions are temporarily unavailable. Express sends status 503 with `Retry-After`. */
export class UnavailableError extends HoldfastError {
  headers: Record<string, string>;
}

/** A login was rejected because the user has too many sessions. Express sends status 409. */
export class SessionLimitError extends HoldfastError {}

/** A store for express-session that uses Holdfast's native sessions. */
export class HoldfastStore extends session.Store {
  /** The default timeout. */
  static ANSWER_MILLISECONDS: number;
  /** The maximum attempts of a login that conflicts with other writes. `update()` makes ten times as many. */
  static MERGES_MAX: number;

  /** @throws {TypeError} If a setting is invalid. */
  constructor(options?: Options);
  constructor(clientOrURL: RedisClient | string, options?: Options);

  readonly client: RedisClient | undefined;
  idleSeconds: number | undefined;
  absoluteSeconds: number;

  /** Returns express-session's middleware for this store. `resave` and `saveUninitialized` default to false. */
  middleware(
    options: Omit<Parameters<typeof session>[0] & {}, 'store'>,
  ): (request: any, response: any, next: (error?: unknown) => void) => void;

  get(id: string, done: (error: any, session?: any) => void): void;
  set(id: string, session: any, done?: (error?: any) => void): void;
  touch(id: string, session: any, done?: (error?: any) => void): void;
  destroy(id: string, done?: (error?: any) => void): void;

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

  /** Revokes one session of a user. Returns whether it existed. */
  end(user: User, handle: string): Promise<boolean>;

  /** Revokes a user's sessions, except the given request's or id's. Returns how many it revoked. */
  logOutEverywhere(user: User, except?: SessionRequest | string): Promise<number>;

  /** Counts a failed login. Returns the user's failures today. */
  loginFailed(user: User, request?: SessionRequest): Promise<number>;

  /** Closes the connection that the store opened for `url`. */
  close(): void;
}
