// SPDX-License-Identifier: Apache-2.0
'use strict';
const { Connection } = require('./connection');
const { UnavailableError } = require('./errors');

/** @typedef {{ connection: Connection, pendingCount: number }} Member */

const CONNECTIONS_MAX = 64;
const PENDING_MAX = 10_000;

/**
 * Gives each command a connection of its own, because the daemon runs a connection's logins, locks and other multi-step
 * commands one at a time. At the limit, commands share the least busy connection. Concurrent commands for one session
 * also share a connection, which keeps them in order.
 *
 * Any connection can continue a request: a lock belongs to the process, and its token identifies the holder.
 */
class Pool {
  #settings;
  /** @type {Member[]} */
  #members = [];
  #pendingCount = 0;
  /** @type {Map<string | undefined, { member: Member }>} The latest pending command for each subject. */
  #latest = new Map();

  /** @param {import('./settings').Settings} settings */
  constructor(settings) {
    this.#settings = settings;
    this.name = this.#add().connection.name;
  }

  /**
   * @param {string[]} command
   * @param {string} [subject] The session id, user or key that the command is for.
   */
  async send(command, subject) {
    if (this.#pendingCount >= PENDING_MAX) {
      throw new UnavailableError(`OVERLOADED ${PENDING_MAX} commands are waiting for Holdfast`);
    }
    const member = this.#latest.get(subject)?.member ?? this.#choose();
    const entry = { member };
    this.#latest.set(subject, entry);
    member.pendingCount += 1;
    this.#pendingCount += 1;
    try {
      return await member.connection.send(command);
    } catch (error) {
      // The idle connections were probably lost too, and the command has only one retry.
      if (member.connection.isClosed) for (const each of this.#members) if (!each.pendingCount) each.connection.close();
      throw error;
    } finally {
      member.pendingCount -= 1;
      this.#pendingCount -= 1;
      if (this.#latest.get(subject) === entry) this.#latest.delete(subject);
    }
  }

  /**
   * Fails the pending commands. Later commands open new sockets.
   * @param {Error} [reason]
   */
  close(reason) {
    for (const { connection } of this.#members) connection.close(reason);
  }

  #choose() {
    const leastBusy = this.#members.reduce((best, each) => (each.pendingCount < best.pendingCount ? each : best));
    return leastBusy.pendingCount > 0 && this.#members.length < CONNECTIONS_MAX ? this.#add() : leastBusy;
  }

  #add() {
    const member = { connection: new Connection(this.#settings), pendingCount: 0 };
    this.#members.push(member);
    return member;
  }
}

module.exports = { Pool };
