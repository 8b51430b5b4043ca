// SPDX-License-Identifier: Apache-2.0
'use strict';
const { parseObject } = require('./data');

/** @typedef {import('../index').RevocationEvent} RevocationEvent */

const TIMER_MILLISECONDS_MAX = 2 ** 31 - 1;

/**
 * @param {string} [message]
 * @returns {RevocationEvent}
 */
function parseEvent(message = '') {
  const { type, handle, reason = null, user, except = null } = parseObject(message) ?? {};
  const empty = { handle: null, reason: null, user: null, except: null };
  if (type === 'session' && typeof handle === 'string') return { type, ...empty, handle, reason };
  if (type === 'user' && typeof user === 'string') return { type, ...empty, user, except };
  return { type: type === 'all' ? 'all' : 'missed', ...empty };
}

/** Passes the events of a store's one subscription to its listeners. */
class Events {
  #channel;
  /** @type {Set<{ callback: (event: RevocationEvent) => unknown, cancel: () => void }>} */
  #listeners = new Set();
  /** @type {(() => void) | undefined} */
  #unsubscribe;

  /** @param {import('./channel').Channel} channel */
  constructor(channel) { this.#channel = channel; }

  /**
   * Keeps the process alive until the returned function is called.
   * @param {(event: RevocationEvent) => unknown} callback
   */
  listen(callback) {
    this.#unsubscribe ??= this.#channel.subscribe((message) => {
      const event = parseEvent(message);
      for (const each of [...this.#listeners]) {
        if (this.#listeners.has(each)) this.call(() => each.callback({ ...event }));
      }
    });
    const timer = setInterval(() => {}, TIMER_MILLISECONDS_MAX);
    const cancel = () => {
      clearInterval(timer);
      this.#listeners.delete(listener);
    };
    const listener = { callback, cancel };
    this.#listeners.add(listener);
    return cancel;
  }

  /**
   * Runs a callback of the app, and logs its error or rejection.
   * @param {() => unknown} callback
   */
  async call(callback) {
    try {
      await callback();
    } catch (error) {
      this.#channel.log(`a revocation callback failed: ${error instanceof Error ? error.stack : typeof error}`);
    }
  }

  close() {
    for (const { cancel } of this.#listeners) cancel();
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
  }
}

module.exports = { Events };
