// SPDX-License-Identifier: Apache-2.0
'use strict';
const { parseObject } = require('./data');
const { hasCode, ignoreUnstorable, ignoring } = require('./errors');

/** @typedef {Record<string, string | number | boolean | Array<string | number> | undefined>} Options */
/**
 * `token` holds a lock or a turn. `isFormer` marks data from before a wait, during which the id was replaced.
 * @typedef {{ data: string, version: number, ttl: number, user?: string, handle?: string, token?: string,
 *   isReplaced: boolean, isFormer: boolean }} Stored
 */
/**
 * Why a read found nothing. The session is `bound` to another address, or has a new id: the old one is `superseded`
 * while concurrent requests may still carry it, and `outdated` after that. Undefined covers every other cause.
 * @typedef {'bound' | 'superseded' | 'outdated' | undefined} Miss
 */
/** @typedef {import('./channel').Channel} Channel */
/** @typedef {import('../index').Revocation} Revocation */

const SESSION_FIELDS = [
  'data', 'version', 'user', 'ttl', 'id', 'created', 'seen', 'absolute', 'authenticated', 'ip', 'meta', 'handle',
];
const OPENED_FIELDS = [...SESSION_FIELDS.slice(0, 5), 'mismatch', 'token', 'former'];
const DEVICE_FIELDS = ['handle', 'created', 'seen', 'ttl', 'ip', 'meta'];
const USER_BYTES_MAX = 256;
const SUPERSEDED_MILLISECONDS = 10_000;

/**
 * Names a reply's fields. RESP2 sends a list of values. A RESP3 map arrives as an object, a Map or a flat list of
 * names and values, depending on the client.
 * @param {any} reply
 * @param {string[]} names
 * @returns {Record<string, any>}
 */
function fields(reply, names) {
  if (reply instanceof Map) return Object.fromEntries(reply);
  if (!Array.isArray(reply)) return reply;
  const isFlatMap = reply[0] === names[0] && reply[2] === names[1];
  return Object.fromEntries(names.map((name, index) => [name, reply[isFlatMap ? 2 * index + 1 : index]]));
}

/**
 * Turns `{ ip: '::1', login: true, user: undefined }` into `IP ::1 LOGIN`.
 * @param {Options} options
 */
function words(options) {
  /** @type {Array<string | number>} */
  const result = [];
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || value === false) continue;
    result.push(name.toUpperCase());
    if (value !== true) result.push(...(Array.isArray(value) ? value : [value]));
  }
  return result;
}

/** The SESSION.* commands. */
class Client {
  /** @param {import('./channel').Channel} channel */
  constructor(channel) { this.channel = channel; }

  /** @type {(id: string, options: Options, channel?: Channel) => Promise<Stored | Miss>} */
  get(id, options, channel) {
    const names = options.turn ? OPENED_FIELDS : SESSION_FIELDS;
    return this.#read(['SESSION.GET', id, 'REASON', ...words(options)], names, channel);
  }

  /** @type {(id: string, options: Options, read: Options, channel?: Channel) => Promise<Stored | Miss>} */
  lock(id, options, read, channel) {
    return this.#read(['SESSION.LOCK', id, ...words({ ...options, open: true, ...read })], OPENED_FIELDS, channel);
  }

  /** @type {(command: Array<string | number>, names: string[], channel?: Channel) => Promise<Stored | Miss>} */
  async #read(command, names, channel = this.channel) {
    try {
      const { data, version, ttl, user, handle, id, token, former } = fields(await channel.send(command), names);
      return {
        data, version: Number(version), ttl: Number(ttl), user: user ?? undefined, handle, token: token ?? undefined,
        isReplaced: Boolean(id), isFormer: Number(former) === 1,
      };
    } catch (error) {
      if (!hasCode(error, 'NOSESSION', 'BINDMISMATCH')) throw error;
      if (error.code === 'BINDMISMATCH') return 'bound';
      if (!error.message.startsWith('NOSESSION regenerated')) return undefined;
      // The age is missing if an earlier release changed the id.
      const age = Number(/\((\d+) ms ago\)$/.exec(error.message)?.[1] ?? 0);
      return age < SUPERSEDED_MILLISECONDS ? 'superseded' : 'outdated';
    }
  }

  /**
   * Reads a session without extending it or checking its binding.
   * @type {(id: string, options?: Options) => Promise<Stored | Miss>}
   */
  lookUp(id, options) { return this.get(id, { anyip: true, notouch: true, ...options }); }

  /** @type {(text: string, what: string) => import('./data').Data | undefined} */
  decode(text, what) {
    const session = parseObject(text);
    if (!session) this.channel.log(`${what} is not a JSON object; leaving it unchanged and starting a new one`);
    return session;
  }

  /** @type {(data: string, options: Options) => Promise<void>} */
  async create(data, options) { await this.channel.send(['SESSION.CREATE', data, ...words(options)]); }

  /**
   * Returns false if the session is gone.
   * @type {(id: string, data: string, options: Options, retries?: boolean, channel?: Channel) => Promise<boolean>}
   */
  async set(id, data, options, retries, channel = this.channel) {
    try {
      await channel.send(['SESSION.SET', id, data, ...words(options)], retries);
      return true;
    } catch (error) {
      return ignoring('NOSESSION')(error) ?? false;
    }
  }

  /** @type {(id: string, options: Options) => Promise<void>} */
  async touch(id, options) {
    await this.channel.send(['SESSION.TOUCH', id, ...words(options)]).catch(ignoring('NOSESSION', 'BINDMISMATCH'));
  }

  /** @type {(id: string, options: Options) => Promise<boolean>} False if the session is gone. */
  async regenerate(id, options) {
    const command = ['SESSION.REGENERATE', id, 'GRACE', 0, ...words(options)];
    return Boolean(await this.channel.send(command).catch(ignoring('NOSESSION', 'BINDMISMATCH')));
  }

  /** @param {string} id */
  async destroy(id) { await this.channel.send(['SESSION.DESTROY', id]); }

  /** @type {(key: string) => Promise<string | null | undefined>} */
  getKey(key) { return this.channel.send(['GET', key]).catch(ignoring('WRONGTYPE')); }

  /** @param {string} key */
  async deleteKey(key) { await this.channel.send(['DEL', key]); }

  /** @type {(key: string, options: Options) => Promise<void>} */
  async import(key, options) {
    await this.channel.send(['SESSION.IMPORT', key, ...words(options), 'IFNOTREVOKED'])
      .catch(ignoring('NOKEY', 'IDTAKEN')).catch(ignoreUnstorable);
  }

  /**
   * Creates a session from another store's data. Returns whether that store's record is obsolete, which it also is
   * after a refusal.
   * @type {(data: string, options: Options) => Promise<boolean>}
   */
  async adopt(data, options) {
    try {
      await this.create(data, { ...options, ifnotrevoked: true }).catch(ignoring('IDTAKEN', 'NOSESSION'));
      return true;
    } catch (error) {
      return ignoreUnstorable(error) ?? false;
    }
  }

  /** @type {(user: string, currentHandle?: string) => Promise<import('../index').Device[]>} */
  async list(user, currentHandle) {
    const devices = [];
    let cursor = '0';
    do {
      const page = fields(await this.channel.send(['SESSION.LIST', user, 'CURSOR', cursor]), ['cursor', 'rows']);
      for (const row of page.rows) {
        const { handle, created, seen, ttl, ip = null, meta = null } = fields(row, DEVICE_FIELDS);
        const userAgent = parseObject(meta)?.userAgent ?? null;
        devices.push({ handle, created, seen, ttl, ip, meta, userAgent, current: handle === currentHandle });
      }
      cursor = `${page.cursor}`;
    } while (cursor !== '0');
    return devices;
  }

  /** @type {(user: string, handle: string) => Promise<Revocation>} */
  kill(user, handle) { return this.#revoke(['SESSION.KILL', user, handle]); }

  /** @type {(user: string, except?: string) => Promise<Revocation>} */
  async logOutAll(user, except) {
    // The daemon reads * as every user, which a user's name must never trigger.
    if (user === '*') throw new TypeError('holdfast-sessions: * is not a valid user name');
    return this.#revoke(['SESSION.LOGOUTALL', user, ...words({ except })]);
  }

  logOutAllUsers() { return this.#revoke(['SESSION.LOGOUTALL', '*']); }

  /** @type {(command: Array<string | number>) => Promise<Revocation>} */
  async #revoke(command) {
    const { count, state } = fields(await this.channel.send(command), ['count', 'state']);
    return { count: Number(count), state };
  }

  async countSessions() {
    return Number(fields(await this.channel.send(['SESSION.STATS', 'ACTIVE']), ['active', 'largest_user']).active);
  }

  /** @type {(user: unknown, ip?: string) => Promise<number>} The name comes from a form, so it can be anything. */
  async countFailure(user, ip) {
    const text = typeof user === 'object' && typeof user?.toString !== 'function' ? '' : `${user ?? ''}`;
    const name = text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(USER_BYTES_MAX)).read);
    if (name === '' || name === '*') return 0;
    const reply = await this.channel.send(['SESSION.LOGIN', name, 'FAIL', ...words({ ip })]);
    return Number(fields(reply, ['ok', 'fail']).fail);
  }

  /** @type {(id: string, token: string) => Promise<void>} */
  async unlock(id, token) { await this.channel.send(['SESSION.UNLOCK', id, token, 'NOWAIT']); }
}

module.exports = { Client };
