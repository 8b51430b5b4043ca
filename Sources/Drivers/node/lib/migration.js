// SPDX-License-Identifier: Apache-2.0
'use strict';
const { parseObject } = require('./data');
const { HoldfastError } = require('./errors');
const { idOf, userID, userIn } = require('./users');

/** @typedef {import('./data').Data} Data */
/** @typedef {(session: Data) => import('./client').Options} Attributes */

// How long the daemon remembers logouts and adopted ids.
const FALLBACK_MILLISECONDS = 30 * 86_400_000;
const VALID_ID = /^[!-~]{16,256}$/;

/** @type {(error: unknown, id: string) => string} */
const describe = (error, id) => (error instanceof Error ? `${error}`.replaceAll(id, '<id>') : typeof error);

/** Adopts the sessions of the app's previous store, for the options `migrate` and `fallback`. */
class Migration {
  #client;
  #settings;
  #hasLoggedEnd = false;

  /**
   * @param {import('./client').Client} client
   * @param {import('./settings').Settings} settings
   */
  constructor(client, settings) {
    this.#client = client;
    this.#settings = settings;
  }

  get #fallback() {
    const { fallback, url } = this.#settings;
    const isActive = fallback && Date.now() < new Date(fallback.since).getTime() + FALLBACK_MILLISECONDS;
    if (fallback && !isActive && !this.#hasLoggedEnd) {
      this.#hasLoggedEnd = true;
      this.#client.channel.log('the fallback ended 30 days after its since date; '
        + 'correct the date or remove the fallback');
    }
    return isActive && url !== 'memory://' ? fallback : undefined;
  }

  /**
   * Returns whether to read the session again. Even if this call adopts nothing, a concurrent request may have.
   * @type {(id: string, attributes: Attributes) => Promise<boolean>}
   */
  async adopt(id, attributes) {
    const [{ migrate }, fallback] = [this.#settings, this.#fallback];
    if (!VALID_ID.test(id)) return false;
    if (migrate) await this.#import(migrate.prefix + id, id, attributes);
    if (fallback) await this.#fallBack(fallback, id, attributes);
    return Boolean(migrate || fallback);
  }

  /**
   * Keeps the previous store from restoring a session that is about to be revoked.
   * @type {(id: string, attributes: Attributes) => Promise<void>}
   */
  async prepareRevocation(id, attributes) {
    if (this.#settings.migrate) await this.#client.deleteKey(this.#settings.migrate.prefix + id);
    // The daemon adopts an id only once, so this also holds if the old record cannot be deleted.
    if (this.#fallback && !await this.#client.get(id, { notouch: true })) await this.adopt(id, attributes);
  }

  /** @type {(key: string, id: string, attributes: Attributes) => Promise<void>} */
  async #import(key, id, attributes) {
    const text = await this.#client.getKey(key);
    const session = text && this.#client.decode(text, 'a connect-redis session');
    if (!session) return;
    const user = userIn(session, this.#settings);
    await this.#client.import(key, { id, data: text, user, ...attributes(session) });
  }

  /** @type {(fallback: import('../index').Fallback, id: string, attributes: Attributes) => Promise<void>} */
  async #fallBack(fallback, id, attributes) {
    let found;
    try {
      found = await fallback.read(id);
    } catch (error) {
      // express-session would start an empty session after an error with the code ENOENT.
      throw new HoldfastError(`ERR fallback.read() failed: ${describe(error, id)}`);
    }
    if (!found || found.data === null || (found.data === undefined && Object.hasOwn(found, 'data'))) return;
    let text;
    try {
      text = JSON.stringify(found.data);
    } catch {
      // The error would recur in each of the visitor's requests, and its message can quote the data.
      this.#client.channel.log('cannot convert a session of the fallback store to JSON; leaving it unchanged');
      return;
    }
    const session = parseObject(text);
    if (!session) throw new HoldfastError('ERR fallback.read() must return { data, user } with an object as data');
    const user = userID(idOf(found.user) ?? found.user) ?? userIn(session, this.#settings);
    if (!await this.#client.adopt(text, { id, user, ...attributes(session) })) return;
    try {
      await fallback.remove?.(id);
    } catch (error) {
      this.#client.channel.log(`fallback.remove() failed, so the old record remains: ${describe(error, id)}`);
    }
  }
}

module.exports = { Migration };
