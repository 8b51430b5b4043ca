// SPDX-License-Identifier: Apache-2.0
'use strict';

/**
 * @typedef {object} Watch
 * @property {string} id
 * @property {Set<() => unknown>} callbacks
 * @property {string[]} keys The watch's entries in the index.
 * @property {number} failures Consecutive failed reads.
 * @property {string} [handle]
 * @property {any} [timer]
 */

const RECHECK_MILLISECONDS = 60_000;
const RETRY_MILLISECONDS = 500;
// After a gap, every session is read. Requests share the connection, and must not queue behind all of those reads.
const READS_MAX = 32;
// The index key until the first read has told the handle and the user. Any event may concern such a session.
const UNREAD = 'unread';

/** Calls back when sessions end. Events are only hints: a read decides. */
class Watches {
  #client;
  #events;
  /** @type {Map<string, Watch>} */
  #byID = new Map();
  /** @type {Map<string, Set<Watch>>} */
  #index = new Map();
  /** @type {Set<Watch>} */
  #due = new Set();
  #readCount = 0;
  /** @type {(() => void) | undefined} */
  #stopListening;

  /**
   * @param {import('./client').Client} client
   * @param {import('./events').Events} events
   */
  constructor(client, events) {
    this.#client = client;
    this.#events = events;
  }

  /** @type {(id: string, callback: () => unknown) => () => void} */
  add(id, callback) {
    this.#stopListening ??= this.#events.listen((event) => this.#check(this.#affectedBy(event)));
    const watch = this.#byID.get(id) ?? { id, callbacks: new Set(), keys: [], failures: 0 };
    if (!this.#byID.has(id)) this.#file(watch, [UNREAD]);
    this.#byID.set(id, watch);
    // The same function can be registered twice.
    const entry = () => callback();
    watch.callbacks.add(entry);
    this.#check([watch]);
    return () => {
      if (watch.callbacks.delete(entry) && watch.callbacks.size === 0) this.#remove(watch);
    };
  }

  close() {
    for (const watch of this.#byID.values()) this.#remove(watch);
  }

  /** @param {import('../index').RevocationEvent} event */
  #affectedBy({ type, handle, user, except }) {
    if (type === 'all' || type === 'missed') return this.#byID.values();
    const named = this.#index.get(type === 'user' ? `user ${user}` : `handle ${handle}`) ?? [];
    return [...named, ...this.#index.get(UNREAD) ?? []].filter((watch) => watch.handle !== except);
  }

  /** @param {Iterable<Watch>} watches */
  #check(watches) {
    for (const watch of watches) this.#due.add(watch);
    for (const watch of this.#due) {
      if (this.#readCount >= READS_MAX) return;
      this.#due.delete(watch);
      this.#read(watch);
    }
  }

  /**
   * Reads of one session may overlap, because one that began before an event cannot answer for that event.
   * @param {Watch} watch
   */
  async #read(watch) {
    this.#readCount += 1;
    const stored = await this.#client.lookUp(watch.id, { full: true }).catch(() => 'failed');
    this.#readCount -= 1;
    if (this.#byID.get(watch.id) === watch) this.#settle(watch, stored);
    this.#check([]);
  }

  /** @type {(watch: Watch, stored: import('./client').Stored | string | undefined) => void} */
  #settle(watch, stored) {
    // No further event marks the end of a replaced id's grace period.
    if (typeof stored === 'object' ? stored.isReplaced : stored !== 'failed') {
      this.#remove(watch);
      for (const callback of watch.callbacks) this.#events.call(callback);
      return;
    }
    if (typeof stored === 'object') {
      watch.handle = stored.handle;
      this.#file(watch, [`handle ${stored.handle}`, ...(stored.user ? [`user ${stored.user}`] : [])]);
    }
    watch.failures = stored === 'failed' ? watch.failures + 1 : 0;
    const delay = watch.failures > 0 ? RETRY_MILLISECONDS * 2 ** watch.failures : Infinity;
    clearTimeout(watch.timer);
    watch.timer = setTimeout(() => this.#check([watch]), Math.min(delay, RECHECK_MILLISECONDS));
  }

  /** @type {(watch: Watch, keys: string[]) => void} */
  #file(watch, keys) {
    for (const key of watch.keys) {
      const watches = this.#index.get(key);
      if (watches?.delete(watch) && watches.size === 0) this.#index.delete(key);
    }
    watch.keys = keys;
    for (const key of keys) this.#index.set(key, (this.#index.get(key) ?? new Set()).add(watch));
  }

  /** @param {Watch} watch */
  #remove(watch) {
    if (this.#byID.get(watch.id) !== watch) return;
    this.#byID.delete(watch.id);
    this.#due.delete(watch);
    this.#file(watch, []);
    clearTimeout(watch.timer);
    if (this.#byID.size > 0) return;
    this.#stopListening?.();
    this.#stopListening = undefined;
  }
}

module.exports = { Watches };
