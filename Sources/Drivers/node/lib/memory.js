// SPDX-License-Identifier: Apache-2.0
'use strict';
const crypto = require('node:crypto');
const { merge } = require('./data');

/**
 * @typedef {object} Entry
 * @property {string} data
 * @property {number} version
 * @property {string} handle
 * @property {number} created
 * @property {number} seen
 * @property {number} idle
 * @property {number} deadline
 * @property {string} [user]
 * @property {string} [ip]
 * @property {string} [meta]
 * @property {string} [boundTo]
 */
/** @typedef {Record<string, string[] | undefined>} Options */

/** @type {Record<string, number>} */
const VALUE_COUNTS = {
  ANYIP: 0, REASON: 0, NOTOUCH: 0, FULL: 0, LOGIN: 0, OPEN: 0, UNLOCK: 0, NOWAIT: 0, CHECK: 0, DRYRUN: 0, BIND: 2, LIMIT: 2,
};
const TURN_MILLISECONDS = 1000;
const TOMBSTONE_MILLISECONDS = 60_000;

/** @param {string[]} words */
function parseOptions(words) {
  /** @type {Options} */
  const options = {};
  while (words.length > 0) {
    const [name] = words.splice(0, 1);
    options[name] = words.splice(0, VALUE_COUNTS[name] ?? 1);
  }
  return options;
}

/** @param {Entry} entry */
const timeLeft = (entry) => Math.min(entry.seen + entry.idle, entry.deadline) - Date.now();
const randomToken = () => crypto.randomBytes(12).toString('hex');

/**
 * Throws if both requests have changed a key, unless they agree on a string, a boolean or a removal.
 * @type {(mine: string, base: string, theirs: string, exempt: string[]) => void}
 */
function refuseOverlap(mine, base, theirs, exempt) {
  const all = [base, mine, theirs].map((text) => new Map(Object.entries(JSON.parse(text))));
  for (const key of [...all[0].keys(), ...all[1].keys()]) {
    const [before, own, other] = all.map((each) => JSON.stringify(each.get(key)));
    if (own === before || other === before || exempt.includes(key) || (own === other && !/^[-\d[{]/.test(own))) continue;
    throw new Error(`LOCKBUSY another request has also changed the key ${JSON.stringify(key)}; nothing was written`);
  }
}

/** The `memory://` backend: the session commands that this package sends, within one process. */
class MemoryBackend {
  name = 'memory://';
  /** @type {Map<string, Entry>} */
  #sessions = new Map();
  /** @type {Map<string, { reason: string, since: number, until: number }>} */
  #tombstones = new Map();
  /** @type {Map<string, { token: string, until: number }>} */
  #locks = new Map();
  /** @type {((message?: string) => void) | undefined} */
  #subscriber;
  #failures = { day: '', counts: new Map() };
  #nextSweep = 0;

  /** @param {string[]} command */
  async send([name, first, ...rest]) {
    this.#sweep();
    switch (name) {
      case 'SESSION.CREATE': return this.#create(first, parseOptions(rest));
      case 'SESSION.GET': return this.#get(first, parseOptions(rest));
      case 'SESSION.SET': return this.#set(first, rest[0], parseOptions(rest.slice(1)));
      case 'SESSION.TOUCH': return timeLeft(this.#apply(this.#find(first), parseOptions(rest)));
      case 'SESSION.REGENERATE': return this.#regenerate(first, parseOptions(rest));
      case 'SESSION.DESTROY': return this.#revoke(this.#sessions.has(first) ? [first] : [], 'destroyed');
      case 'SESSION.LIST':
        return ['0', this.#of(first).map(([, e]) => [e.handle, e.created, e.seen, timeLeft(e), e.ip, e.meta])];
      case 'SESSION.KILL':
        return this.#revoke(this.#of(first).filter(([, e]) => e.handle === rest[0]).map(([id]) => id), 'killed');
      case 'SESSION.LOGOUTALL': return this.#logOutAll(first, rest[1]);
      case 'SESSION.STATS': return [this.#live().length];
      case 'SESSION.LOGIN': return ['ok', 0, 'fail', this.#countFailure(first)];
      case 'SESSION.LOCK': return this.#get(first, parseOptions(rest));
      case 'SESSION.EXTEND': return this.#extend(first, rest[0], Number(rest[1]));
      case 'SESSION.UNLOCK': return Number(this.#unlock(rest[0]));
      // There is no previous store to migrate from.
      case 'GET': case 'DEL': return null;
      default: throw new Error(`ERR memory:// does not implement ${name}`);
    }
  }

  /** @param {(message?: string) => void} receive */
  subscribe(receive) {
    this.#subscriber = receive;
    this.#publish();
    return () => { this.#subscriber = undefined; };
  }

  /** @param {object} [event] */
  #publish(event) {
    const subscriber = this.#subscriber;
    if (subscriber) queueMicrotask(() => subscriber === this.#subscriber && subscriber(JSON.stringify(event)));
  }

  /** @type {(id: string, options?: Options) => Entry} */
  #find(id, options) {
    const entry = this.#sessions.get(id);
    if (!entry || timeLeft(entry) <= 0) {
      const end = this.#tombstones.get(id);
      throw new Error(`NOSESSION ${end ? `${end.reason} (${Date.now() - end.since} ms ago)` : 'unknown'}`);
    }
    if (options && !options.ANYIP && entry.boundTo && entry.boundTo !== options.IP?.[0]) {
      throw new Error('BINDMISMATCH the session is bound to another address');
    }
    return entry;
  }

  #live() { return [...this.#sessions].filter(([, entry]) => timeLeft(entry) > 0); }

  /** @param {string} user */
  #of(user) { return this.#live().filter(([, entry]) => entry.user === user); }

  /** @type {(entry: Entry, options: Options) => Entry} */
  #apply(entry, { USER, IDLE, ABSOLUTE, IP, META, BIND }) {
    entry.seen = Date.now();
    if (USER && USER[0] !== entry.user) [entry.user, entry.created] = [USER[0], entry.seen];
    if (IDLE) entry.idle = Number(IDLE[0]) * 1000;
    if (ABSOLUTE) entry.deadline = entry.seen + Number(ABSOLUTE[0]) * 1000;
    if (IP) [entry.ip] = IP;
    if (META) [entry.meta] = META;
    if (BIND) entry.boundTo = BIND[1] === 'ENFORCE' ? BIND[0] : undefined;
    return entry;
  }

  /** @type {(entry: Entry, options: Options, replaced?: string) => string} */
  #insert(entry, options, replaced) {
    const { ID: [id] = [randomToken()], USER, LIMIT } = options;
    if (this.#sessions.has(id) || this.#tombstones.has(id)) throw new Error('IDTAKEN the id is or was in use');
    if (USER && LIMIT) {
      const others = this.#of(USER[0]).map(([each]) => each).filter((each) => each !== replaced);
      const excess = others.slice(0, Math.max(0, others.length + 1 - Number(LIMIT[0])));
      if (excess.length > 0 && LIMIT[1] === 'REJECT') throw new Error('SESSIONLIMIT the user has too many sessions');
      this.#revoke(excess, 'evicted');
    }
    this.#sessions.set(id, this.#apply({ ...entry, handle: randomToken() }, options));
    return id;
  }

  /** @type {(data: string, options: Options) => unknown} */
  #create(data, options) {
    const entry = { data, version: 1, handle: '', created: Date.now(), seen: 0, idle: 0, deadline: 0 };
    return [this.#insert(entry, options), 1];
  }

  /** @type {(id: string, options: Options) => unknown} */
  #get(id, options) {
    const e = this.#find(id, options);
    if (!options.NOTOUCH) this.#apply(e, options);
    if (options.TTL || options.TURN) {
      const token = this.#lock(options.TURN ? `turn ${id}` : id, Number(options.TTL ?? TURN_MILLISECONDS));
      return [e.data, e.version, e.user, timeLeft(e), null, 0, token, 0];
    }
    return [e.data, e.version, e.user, timeLeft(e), null, e.created, e.seen, e.deadline, null, e.ip, e.meta, e.handle];
  }

  /** @type {(entry: Entry, options: Options) => boolean} */
  #hasConflict(entry, { VERSION, MERGE }) {
    const hasConflict = VERSION !== undefined && Number(VERSION[0]) !== entry.version;
    if (hasConflict && !MERGE) throw new Error(`CONFLICT ${entry.version} is the current version`);
    return hasConflict;
  }

  /** @type {(id: string, data: string, options: Options) => number} */
  #set(id, data, options) {
    const isChecked = options.CHECK && options.TOKEN?.[0] !== (this.#locks.get(id)?.token ?? '');
    if (isChecked && this.#tombstones.get(id)?.reason === 'regenerated') {
      throw new Error('LOCKBUSY another request has given the session a new ID; nothing was written');
    }
    const entry = this.#find(id);
    if (isChecked && options.WAIT) this.#requireFree(id);
    const base = this.#hasConflict(entry, options) && options.MERGE?.[0];
    if (base && isChecked) refuseOverlap(data, base, entry.data, JSON.parse(`${options.LASTWINS}`));
    if (options.DRYRUN) return entry.version;
    entry.data = base ? merge(data, base, entry.data) : data;
    entry.version += 1;
    if (options.UNLOCK) this.#unlock(options.TOKEN?.[0]);
    return this.#apply(entry, {}).version;
  }

  /** @type {(id: string, options: Options) => unknown} */
  #regenerate(id, options) {
    const entry = this.#find(id, options);
    this.#hasConflict(entry, options);
    const changes = options.DATA && { data: options.DATA[0], version: entry.version + 1 };
    const successor = this.#insert({ ...entry, ...changes }, options, id);
    this.#revoke([id], 'regenerated');
    const lock = this.#locks.get(id);
    if (lock) this.#locks.set(successor, lock);
    this.#locks.delete(id);
    return [successor];
  }

  /** @type {(user: string, except?: string) => unknown} */
  #logOutAll(user, except = '') {
    const spared = this.#sessions.get(except)?.handle ?? null;
    this.#publish(user === '*' ? { type: 'all' } : { type: 'user', user, except: spared });
    const ids = (user === '*' ? this.#live() : this.#of(user)).map(([id]) => id);
    return this.#revoke(ids.filter((id) => id !== except), 'logout');
  }

  /** @type {(ids: string[], reason: string) => unknown} */
  #revoke(ids, reason) {
    for (const id of ids) {
      this.#publish({ type: 'session', handle: this.#sessions.get(id)?.handle, reason });
      this.#sessions.delete(id);
      this.#tombstones.set(id, { reason, since: Date.now(), until: Date.now() + TOMBSTONE_MILLISECONDS });
    }
    return [ids.length, 'confirmed'];
  }

  /** @param {string} name */
  #requireFree(name) {
    const isHeld = (this.#locks.get(name)?.until ?? 0) > Date.now();
    if (isHeld) throw new Error('LOCKBUSY the lock is held by another request');
  }

  /** @type {(name: string, milliseconds: number) => string} */
  #lock(name, milliseconds) {
    this.#requireFree(name);
    const token = randomToken();
    this.#locks.set(name, { token, until: Date.now() + milliseconds });
    return token;
  }

  /** @param {string} [token] */
  #unlock(token) { return [...this.#locks].some(([name, lock]) => lock.token === token && this.#locks.delete(name)); }

  /** @type {(id: string, token: string, milliseconds: number) => number} */
  #extend(id, token, milliseconds) {
    if (this.#locks.get(id)?.token !== token) return 0;
    this.#locks.set(id, { token, until: Date.now() + milliseconds });
    return 1;
  }

  /** @param {string} user */
  #countFailure(user) {
    const day = new Date().toISOString().slice(0, 10);
    if (day !== this.#failures.day) this.#failures = { day, counts: new Map() };
    const { counts } = this.#failures;
    return counts.set(user, (counts.get(user) ?? 0) + 1).get(user);
  }

  #sweep() {
    const now = Date.now();
    if (now < this.#nextSweep) return;
    this.#nextSweep = now + TOMBSTONE_MILLISECONDS;
    for (const [id, entry] of this.#sessions) if (timeLeft(entry) <= 0) this.#sessions.delete(id);
    for (const map of [this.#tombstones, this.#locks]) {
      for (const [id, { until }] of map) if (until <= now) map.delete(id);
    }
  }
}

module.exports = { MemoryBackend };
