// SPDX-License-Identifier: Apache-2.0
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const { SessionBusyError, hasCode } = require('./errors');

/** @typedef {import('./client').Grant} Grant */
/** @typedef {{ read: import('./client').Options, willWait: () => Promise<void> }} Reader */
/** @typedef {{ reached: Promise<void>, begin: () => void }} Turn */
/** @typedef {{ turns: Turn[], channel?: import('./channel').Channel }} Queue */

const TTL_MILLISECONDS = 30_000;
const RENEWAL_MILLISECONDS = 5000;
// Bounds the lock of a request that hangs.
const RENEWALS_MAX = 3_600_000 / RENEWAL_MILLISECONDS;
const ATTEMPT_MILLISECONDS_MAX = 15_000;
const FAILOVER_POLL_MILLISECONDS = 100;
const POLL_MILLISECONDS = 20;
const TURNS_MAX = 1000;
const CHANNELS_MAX = 64;

/**
 * Takes session locks in the order of the requests. WAIT would block a shared connection, so only a session's first
 * waiter asks the daemon, on a connection of its own.
 */
class Locks {
  #client;
  /** @type {Map<string, Queue>} */
  #queues = new Map();
  #channelCount = 0;

  /** @param {import('./client').Client} client */
  constructor(client) { this.#client = client; }

  /**
   * @param {string} id
   * @param {number | undefined} waitSeconds The default is the timeout.
   * @param {Reader} reader An immediate grant may include the session, read with the options `read`. Otherwise,
   *   `willWait` is called once.
   * @returns {Promise<Grant>}
   */
  async acquire(id, waitSeconds, reader) {
    const queue = this.#queues.get(id) ?? { turns: [] };
    if (queue.turns.length >= TURNS_MAX) throw new SessionBusyError('LOCKBUSY too many requests wait for this session');
    const turn = /** @type {Turn} */ ({});
    turn.reached = new Promise((resolve) => { turn.begin = resolve; });
    this.#queues.set(id, queue);
    if (queue.turns.push(turn) === 1) turn.begin();
    try {
      const wait = waitSeconds === undefined ? this.#client.channel.timeoutMilliseconds : waitSeconds * 1000;
      return await this.#wait(id, wait, queue, turn, reader);
    } finally {
      queue.turns.splice(queue.turns.indexOf(turn), 1);
      queue.turns[0]?.begin();
      if (queue.turns.length === 0) this.#close(id, queue);
    }
  }

  /**
   * Renews a lock until the returned function is called, for at most an hour. A failed renewal is logged, and the next
   * one follows in time.
   * @param {{ id: string, token: string }} lock Its id changes with the session's.
   */
  keep(lock) {
    let renewals = 0;
    const renew = () => {
      renewals += 1;
      if (renewals >= RENEWALS_MAX) clearInterval(timer);
      return this.#client.channel.send(['SESSION.EXTEND', lock.id, lock.token, TTL_MILLISECONDS]).catch(() => {});
    };
    const timer = /** @type {any} */ (setInterval(renew, RENEWAL_MILLISECONDS)).unref();
    return () => clearInterval(timer);
  }

  /**
   * Never fails: the channel logs the error, and the lock expires by its TTL.
   * @type {(id: string, token: string) => Promise<void>}
   */
  async release(id, token) { await this.#client.unlock(id, token).catch(() => {}); }

  /** @type {(id: string, wait: number, queue: Queue, turn: Turn, reader: Reader) => Promise<Grant>} */
  async #wait(id, wait, queue, turn, { read, willWait }) {
    // The daemon must reply before the connection times out.
    const attempt = Math.min(ATTEMPT_MILLISECONDS_MAX, 0.6 * this.#client.channel.timeoutMilliseconds);
    let deadline = performance.now() + wait;
    /** @type {number | undefined} */
    let outageEnd = performance.now() + attempt;
    let isWaiting = wait > 0 && queue.turns[0] !== turn;
    if (isWaiting) await willWait();
    for (;;) {
      try {
        if (!isWaiting) return await this.#client.lockAndGet(id, { ttl: TTL_MILLISECONDS }, read);
        return await this.#attempt(id, queue, turn, Math.min(deadline, outageEnd ?? performance.now() + attempt));
      } catch (error) {
        const now = performance.now();
        if (hasCode(error, 'NOMASTER', 'UNCERTAIN', 'UNREPLICATED') && now < (outageEnd ?? Infinity)) {
          outageEnd ??= now + attempt;
          // A failover delays the holder too, so it does not count toward the wait.
          deadline = now + Math.max(wait, FAILOVER_POLL_MILLISECONDS);
        } else if (hasCode(error, 'LOCKBUSY') && now < deadline) {
          outageEnd = undefined;
        } else {
          throw error;
        }
      }
      if (!isWaiting) await willWait();
      isWaiting = true;
    }
  }

  /**
   * A request whose turn has not come by `end` asks anyway, which tells a busy lock from a failover.
   * @type {(id: string, queue: Queue, turn: Turn, end: number) => Promise<Grant>}
   */
  async #attempt(id, queue, turn, end) {
    const left = () => Math.max(0, Math.ceil(end - performance.now()));
    const isFirst = queue.turns[0] === turn;
    if (!isFirst) {
      let timer;
      await Promise.race([turn.reached, new Promise((resolve) => { timer = setTimeout(resolve, left() + 1); })]);
      clearTimeout(timer);
    }
    const channel = queue.turns[0] === turn ? this.#channelOf(queue) : undefined;
    if (!channel && isFirst) await sleep(Math.min(left(), POLL_MILLISECONDS * (0.5 + Math.random() / 2)));
    return this.#client.lock(id, { ttl: TTL_MILLISECONDS, wait: channel && left() }, channel);
  }

  /**
   * Without a channel, as with the app's own client, the waiter polls.
   * @param {Queue} queue
   */
  #channelOf(queue) {
    if (!queue.channel && this.#channelCount < CHANNELS_MAX) {
      queue.channel = this.#client.channel.dedicated();
      if (queue.channel) this.#channelCount += 1;
    }
    return queue.channel;
  }

  /** @type {(id: string, queue: Queue) => void} */
  #close(id, { channel }) {
    this.#queues.delete(id);
    channel?.close();
    if (channel) this.#channelCount -= 1;
  }
}

module.exports = { Locks };
