// SPDX-License-Identifier: Apache-2.0
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const { parseObject } = require('./data');
const { hasCode, ignoring } = require('./errors');

/** @typedef {Record<string, string | number | boolean | Array<string | number> | undefined>} Options */
/** @typedef {{ data: string, version: number, ttl: number, user?: string, handle?: string }} Stored */

const SESSION_FIELDS = [
  'data', 'version', 'user', 'ttl', 'id', 'created', 'seen', 'absolute', 'authenticated', 'ip', 'meta', 'handle',
];
const DEVICE_FIELDS = ['handle', 'created', 'seen', 'ttl', 'ip', 'meta'];
const USER_BYTES_MAX = 256;
const LOCK_TTL_MILLISECONDS = 30_000;
const LOCK_RENEWAL_MILLISECONDS = 5000;
// Bounds the lock of a request that hangs.
const LOCK_RENEWALS_MAX = 3_600_000 / LOCK_RENEWAL_MILLISECONDS;
const LOCK_POLL_MILLISECONDS_MAX = 100;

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
  return Object.entries(options).flatMap(([name, value]) => {
    if (value === undefined || value === false) return [];
    return value === true ? [name.toUpperCase()] : [name.toUpperCase(), value].flat();
  });
}

/** The SESSION.* commands. */
class Client {
  /** @param {import('./channel').Channel} channel */
  constructor(channel) { this.channel = channel; }

  /** @type {(id: string, options: Options) => Promise<Stored | 'superseded' | undefined>} */
  async get(id, options) {
    try {
      const reply = await this.channel.send(['SESSION.GET', id, 'REASON', ...words(options)]);
      const { data, version, ttl, user, handle } = fields(reply, SESSION_FIELDS);
      return { data, version: Number(version), ttl: Number(ttl), user: user ?? undefined, handle };
    } catch (error) {
      if (!hasCode(error, 'NOSESSION', 'BINDMISMATCH')) throw error;
      return error.message.startsWith('NOSESSION regenerated') ? 'superseded' : undefined;
    }
  }

  /** @type {(data: string, options: Options) => Promise<void>} */
  async create(data, options) { await this.channel.send(['SESSION.CREATE', data, ...words(options)]); }

  /**
   * Returns false if the session is gone.
   * @type {(id: string, data: string, options: Options, retries?: boolean) => Promise<boolean>}
   */
  async set(id, data, options, retries) {
    try {
      await this.channel.send(['SESSION.SET', id, data, ...words(options)], retries).catch(ignoring('UNREPLICATED'));
      return true;
    } catch (error) {
      return ignoring('NOSESSION')(error) ?? false;
    }
  }

  /** @type {(id: string, options: Options) => Promise<void>} */
  async touch(id, options) {
    await this.channel.send(['SESSION.TOUCH', id, ...words(options)])
      .catch(ignoring('UNREPLICATED', 'NOSESSION', 'BINDMISMATCH'));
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
  async deleteKey(key) { await this.channel.send(['DEL', key]).catch(ignoring('UNREPLICATED')); }

  /** @type {(key: string, options: Options) => Promise<void>} */
  async import(key, options) {
    await this.channel.send(['SESSION.IMPORT', key, ...words(options), 'IFNOTREVOKED'])
      .catch(ignoring('NOKEY', 'IDTAKEN', 'TOOBIG'));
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

  /** @type {(user: string, handle: string) => Promise<number>} */
  async kill(user, handle) {
    return Number(fields(await this.channel.send(['SESSION.KILL', user, handle]), ['count', 'state']).count);
  }

  /** @type {(user: string, except?: string) => Promise<number>} */
  async logOutAll(user, except) {
    // The daemon reads * as every user, which a user's name must never trigger.
    if (user === '*') throw new TypeError('holdfast-sessions: * is not a valid user name');
    const reply = await this.channel.send(['SESSION.LOGOUTALL', user, ...words({ except })]);
    return Number(fields(reply, ['count', 'state']).count);
  }

  /** @type {(user: unknown, ip?: string) => Promise<number>} The name comes from a form, so it can be anything. */
  async countFailure(user, ip) {
    const text = typeof user === 'object' && typeof user?.toString !== 'function' ? '' : `${user ?? ''}`;
    const name = text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(USER_BYTES_MAX)).read);
    if (name === '' || name === '*') return 0;
    const reply = await this.channel.send(['SESSION.LOGIN', name, 'FAIL', ...words({ ip })]);
    return Number(fields(reply, ['ok', 'fail']).fail);
  }

  /**
   * Polls for the lock, because WAIT would block every request that shares the connection.
   * @param {string} id
   * @returns {Promise<string | undefined>} The token, or undefined if the id has no session.
   */
  async lock(id) {
    const deadline = Date.now() + this.channel.timeoutMilliseconds;
    for (let pause = 4; ; pause = Math.min(2 * pause, LOCK_POLL_MILLISECONDS_MAX)) {
      try {
        const reply = await this.channel.send(['SESSION.LOCK', id, 'TTL', LOCK_TTL_MILLISECONDS]);
        return fields(reply, ['token', 'fencing']).token;
      } catch (error) {
        if (!hasCode(error, 'LOCKBUSY', 'NOMASTER') || Date.now() >= deadline) return ignoring('NOSESSION')(error);
      }
      await sleep(pause * (0.5 + Math.random() / 2));
    }
  }

  /**
   * Renews a lock until the returned function is called, for at most an hour. A failed renewal is logged, and the next
   * one follows in time.
   * @param {{ id: string, token: string }} lock Its id changes with the session's.
   */
  keepLocked(lock) {
    let renewals = 0;
    const renew = () => {
      renewals += 1;
      if (renewals >= LOCK_RENEWALS_MAX) clearInterval(timer);
      return this.channel.send(['SESSION.EXTEND', lock.id, lock.token, LOCK_TTL_MILLISECONDS]).catch(() => {});
    };
    const timer = /** @type {any} */ (setInterval(renew, LOCK_RENEWAL_MILLISECONDS)).unref();
    return () => clearInterval(timer);
  }

  /**
   * Never fails: the channel logs the error, and the lock expires by its TTL.
   * @type {(id: string, token: string) => Promise<void>}
   */
  async unlock(id, token) { await this.channel.send(['SESSION.UNLOCK', id, token]).catch(() => {}); }
}

module.exports = { Client };
