// SPDX-License-Identifier: Apache-2.0
'use strict';
const { HoldfastError, UnavailableError, errorFor, hasCode } = require('./errors');
const { MemoryBackend } = require('./memory');
const { Pool } = require('./pool');
const { subscribe } = require('./subscription');

/**
 * @typedef {{ name: string, send(command: string[], subject?: string): Promise<any>,
 *   close?(reason?: Error): void }} Transport
 */

// These replies are part of normal operation, so they are not logged.
const EXPECTED_CODES = ['NOSESSION', 'BINDMISMATCH', 'CONFLICT', 'IDTAKEN', 'NOKEY', 'SESSIONLIMIT', 'LOCKBUSY'];
const LOG_REPEAT_MILLISECONDS = 1000;

/** @param {string[]} command */
const subjectOf = (command) => command[command[0] === 'SESSION.CREATE' ? command.indexOf('ID', 2) + 1 : 1];

/**
 * @param {import('./settings').Settings} settings
 * @returns {Transport}
 */
function transportFor(settings) {
  const client = /** @type {any} */ (settings.client);
  if (!client) return settings.url === 'memory://' ? new MemoryBackend() : new Pool(settings);
  // ioredis also has a sendCommand method, which takes a different argument.
  const isIORedis = typeof client.call === 'function';
  return {
    name: 'the configured Redis client',
    send: async (command) => (isIORedis ? client.call(...command) : client.sendCommand(command)),
  };
}

/** Sends commands over any transport, with the namespace, the timeout, one retry, typed errors and logging. */
class Channel {
  #transport;
  #settings;
  #timeoutMilliseconds;
  #lastFailure = { message: '', time: 0 };

  /**
   * @param {import('./settings').Settings} settings
   * @param {() => number} timeoutMilliseconds
   */
  constructor(settings, timeoutMilliseconds) {
    this.#transport = transportFor(settings);
    this.#settings = settings;
    this.#timeoutMilliseconds = timeoutMilliseconds;
  }

  get timeoutMilliseconds() { return this.#timeoutMilliseconds(); }

  /**
   * @param {Array<string | number>} command
   * @param {boolean} [retries] Whether to send the command again if the connection is lost.
   * @returns {Promise<any>}
   */
  async send(command, retries = true) {
    try {
      return await this.#attempt(command.map(String));
    } catch (error) {
      if (retries && hasCode(error, 'CONNECTION')) return this.send(command, false);
      if (!hasCode(error, ...EXPECTED_CODES)) this.#logFailure(command[0], /** @type {Error} */ (error));
      throw error;
    }
  }

  /**
   * Returns a function that ends the subscription to revocation events.
   * @param {(message?: string) => void} receive Gets no message if events may have been missed.
   */
  subscribe(receive) {
    if (this.#transport instanceof MemoryBackend) return this.#transport.subscribe(receive);
    if (!this.#settings.url) {
      throw new TypeError('holdfast-sessions: revocation events need a dedicated connection; '
        + 'set the option url in addition to client');
    }
    return subscribe(this.#settings, this, receive);
  }

  /** Returns a channel with a connection of its own, unless the store uses the app's client or `memory://`. */
  dedicated() {
    if (!(this.#transport instanceof Pool)) return undefined;
    return new Channel(this.#settings, this.#timeoutMilliseconds);
  }

  /** @param {string} message */
  log(message) { this.#settings.logger.error(`holdfast-sessions: ${message}`); }

  close() { this.#transport.close?.(); }

  /** @param {string[]} command */
  #inNamespace(command) {
    const { selector } = this.#settings;
    // Each store has its own in-memory backend, which therefore never holds two namespaces.
    if (!selector || !command[0].startsWith('SESSION.') || this.#transport instanceof MemoryBackend) return command;
    return ['SESSION.IN', selector, ...command];
  }

  /** @param {string[]} command */
  async #attempt(command) {
    let timer;
    // node-redis queues commands for as long as it is disconnected, so the timeout cannot be left to the client.
    const timeout = new Promise((_, reject) => {
      timer = setTimeout(() => {
        const error = new UnavailableError(`TIMEOUT Holdfast did not reply within ${this.timeoutMilliseconds} ms`);
        reject(error);
        this.#transport.close?.(error);
      }, this.timeoutMilliseconds);
    });
    try {
      return await Promise.race([this.#transport.send(this.#inNamespace(command), subjectOf(command)), timeout]);
    } catch (caught) {
      const error = /** @type {Error & { code?: string }} */ (caught);
      if (error instanceof HoldfastError) throw error;
      // Error replies start with a code in capitals. System errors can too, but they have a `code` property.
      if (!error.code && /^[A-Z]{3,}( |$)/.test(error.message)) throw errorFor(error.message);
      throw new UnavailableError(`CONNECTION cannot reach Holdfast (${error.message || error.code}); `
        + 'check the address and that holdfastd is running');
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * @param {string | number} name
   * @param {Error} error
   */
  #logFailure(name, { message }) {
    const time = Date.now();
    if (message === this.#lastFailure.message && time - this.#lastFailure.time < LOG_REPEAT_MILLISECONDS) return;
    this.#lastFailure = { message, time };
    this.log(`${name} failed on ${this.#transport.name}: ${message}`);
  }
}

module.exports = { Channel };
