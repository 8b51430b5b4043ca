// SPDX-License-Identifier: Apache-2.0
'use strict';
const { cookieAge, storable } = require('./data');
const { copy, matches } = require('./json');

/** @typedef {import('./data').Data} Data */

/** @type {WeakMap<object, Snapshot>} */
const snapshots = new WeakMap();

/** What Holdfast had for a session object when it was last read or saved. */
class Snapshot {
  /** The version to send with a write. Zero means that the session is not stored. */
  version = 0;
  /** @type {Data} A copy that the app cannot reach. */
  data = {};
  /** @type {string | undefined} */
  #text;
  /** The data includes the deferred changes of an unfinished login, which Holdfast does not have yet. */
  isAhead = false;
  /** @type {Data | undefined} The request's data when the id changed ahead of it. A later save stores the data. */
  deferred;
  /** @type {string[]} The deferred keys that a lookup has seen. Its save may store them first, which is no conflict. */
  sharedKeys = [];
  /** The read did not extend the idle timeout, and an extension is due. */
  needsTouch = false;
  /** The default absolute lifetime would end the session before a renewed cookie expires. */
  isCutShort = false;
  /** @type {string | undefined} The user that Holdfast has recorded. */
  user;
  /** @type {Snapshot | undefined} The session that `regenerate()` replaces at the next save. */
  predecessor;
  /** @type {Data | undefined} This snapshot's session object at the time of `regenerate()`. */
  abandoned;
  /** @type {import('./visit').Visit | undefined} */
  visit;
  /** The session was revoked or superseded, so only a login may store anything. */
  isGone = false;
  /** The id was already superseded at the request's first read, so `regenerate()` may start an anonymous session. */
  wasSuperseded = false;
  /** The data is from before the wait for the lock or turn, during which another request changed the id. */
  hasFormerData = false;
  /** The request has moved on to another session object, or has given up saving this one. */
  isRetired = false;
  /** Passport called `regenerate()` for a login. */
  isLogin = false;
  /** The session follows a logout or a failed login, so it is stored only if it has data. */
  needsData = false;

  /** @param {string} id */
  constructor(id) { this.id = id; }

  /**
   * Finds the snapshot of a session object, or of the object that it was copied from.
   * @param {Data} session
   * @param {string} id
   * @param {Snapshot} [current] The request's snapshot, because a deep copy has no link to its original.
   * @returns {Snapshot}
   */
  static of(session, id, current) {
    const found = [snapshots.get(session), session.cookie?.holdfast, current].find((each) => each?.id === id);
    return found ?? new Snapshot(id).attach(session);
  }

  /** @param {Data} session */
  attach(session) {
    snapshots.set(session, this);
    if (session.cookie) Object.defineProperty(session.cookie, 'holdfast', { value: this, configurable: true });
    return this;
  }

  /**
   * @param {Data} data
   * @param {number} version
   */
  record(data, version) {
    this.#text = undefined;
    Object.assign(this, { data, version, isAhead: false, sharedKeys: [] });
    Object.assign(this, { predecessor: undefined, deferred: undefined, isLogin: false, needsTouch: false });
  }

  /** The base of a merge. It is not the stored text, because the daemon compares it with this driver's JSON. */
  get text() { return (this.#text ??= JSON.stringify(this.data)); }

  /** The data to compare with in order to recognize a login or a logout. */
  get known() { return this.deferred ?? this.data; }

  get isStored() { return this.version > 0; }

  get age() { return cookieAge(this.data.cookie); }

  /** @param {Data} session */
  matches(session) { return matches(storable(session, this.data.cookie), this.data); }

  /** @type {(session: Data) => Data} Returns the session as it would be stored now. */
  capture(session) { return copy(storable(session, this.data.cookie)); }

  /** @param {Data} session */
  serialize(session) { return JSON.stringify(storable(session, this.data.cookie)); }
}

module.exports = { Snapshot };
