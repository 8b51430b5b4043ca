// SPDX-License-Identifier: Apache-2.0
'use strict';
const { Connection } = require('./connection');
const { UnavailableError } = require('./errors');

const CONNECTIONS_MAX = 64;
const PENDING_MAX = 10_000;

/**
 * Gives each command a connection of its own, because the daemon runs a connection's logins, locks and other multi-step
 * commands one at a time. At the limit, commands share the least busy connection.
 *
 * Any connection can continue a request: a lock belongs to the process, and its token identifies the holder.
 */
class Pool {
  #settings;
  /** @type {Array<{ connection: Connection, pendingCount: number }>} */
  #members = [];
  #pendingCount = 0;

  /** @param {import('./settings').Settings} settings */
  constructor(settings) {
    this.#settings = settings;
    this.name = this.#add().connection.name;
  }

  /** @param {string[]} command */
  async send(command) {
    if (this.#pendingCount >= PENDING_MAX) {
      throw new UnavailableError(`OVERLOADED ${PENDING_MAX} commands are waiting for Holdfast`);
    }
    const member = this.#choose();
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
