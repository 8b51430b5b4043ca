// SPDX-License-Identifier: Apache-2.0
'use strict';
const net = require('node:net');
const tls = require('node:tls');
const { decode, encode } = require('./resp');
const { parseAddress } = require('./settings');

/** @typedef {{ onPush(reply: unknown): void, onClose(reason: Error): void }} Subscriber */

// A subscriber sends nothing, so it would not notice that the daemon's host is gone.
const KEEPALIVE_MILLISECONDS = 30_000;

/** One socket with pipelined commands. It keeps the process alive only while a reply is pending. */
class Link {
  isClosed = false;
  #socket;
  #subscriber;
  #buffer = Buffer.alloc(0);
  /** @type {Array<{ resolve: (value: unknown) => void, reject: (error: Error) => void }>} */
  #pending = [];

  /**
   * @param {any} socket
   * @param {Subscriber} [subscriber]
   */
  constructor(socket, subscriber) {
    this.#socket = socket.setNoDelay(true);
    this.#subscriber = subscriber;
    if (subscriber) socket.setKeepAlive(true, KEEPALIVE_MILLISECONDS);
    socket.on('data', (/** @type {Buffer} */ chunk) => this.#receive(chunk));
    socket.on('error', (/** @type {Error} */ error) => this.close(error));
    socket.on('end', () => this.close(new Error('the connection was closed')));
  }

  /** @param {string[]} command */
  send(command) {
    if (this.isClosed) return Promise.reject(new Error('the connection was closed'));
    return new Promise((resolve, reject) => {
      this.#pending.push({ resolve, reject });
      this.#socket.ref().write(encode(command));
    });
  }

  /** @param {Error} reason */
  close(reason) {
    this.isClosed = true;
    this.#socket.destroy();
    for (const { reject } of this.#pending.splice(0)) reject(reason);
    this.#subscriber?.onClose(reason);
  }

  /** @param {Buffer} chunk */
  #receive(chunk) {
    this.#buffer = this.#buffer.length > 0 ? Buffer.concat([this.#buffer, chunk]) : chunk;
    try {
      for (let reply = decode(this.#buffer); reply; reply = decode(this.#buffer)) {
        this.#buffer = this.#buffer.subarray(reply.end);
        const waiter = this.#pending.shift();
        if (!waiter) this.#subscriber?.onPush(reply.value);
        else if (reply.value instanceof Error) waiter.reject(reply.value);
        else waiter.resolve(reply.value);
      }
    } catch (error) {
      this.close(/** @type {Error} */ (error));
    }
    if (this.#pending.length === 0) this.#socket.unref();
  }
}

/** A connection for the `url` option. It connects on first use, and again after a failure. */
class Connection {
  #address;
  #tlsOptions;
  #subscriber;
  /** @type {string[][]} */
  #handshake = [];
  /** @type {{ link: Link, ready: Promise<unknown> } | undefined} */
  #current;

  /**
   * @param {import('./settings').Settings} settings
   * @param {Subscriber} [subscriber] Receives the replies that no command waits for.
   */
  constructor(settings, subscriber) {
    this.#address = parseAddress(settings.url ?? '');
    this.#subscriber = subscriber;
    this.#tlsOptions = settings.tls;
    this.name = this.#address.name;
    const password = settings.password ?? this.#address.password;
    if (password) this.#handshake.push(['AUTH', password]);
    if (settings.protocol === 3) this.#handshake.push(['HELLO', '3']);
    if (settings.migrate?.database) this.#handshake.push(['SELECT', `${settings.migrate.database}`]);
  }

  get isClosed() { return this.#current?.link.isClosed ?? true; }

  /** @param {string[]} command */
  async send(command) {
    if (!this.#current || this.isClosed) this.#current = this.#connect();
    const { link, ready } = this.#current;
    await ready;
    return link.send(command);
  }

  /** Fails the pending commands. A later command opens a new socket. */
  close(reason = new Error('the connection was closed')) {
    this.#current?.link.close(reason);
  }

  #connect() {
    const { path, host, port, isTLS } = this.#address;
    const servername = net.isIP(host) ? undefined : host;
    const link = new Link(isTLS
      ? tls.connect({ host, port, servername, ...this.#tlsOptions })
      : net.connect(path ? { path } : { host, port }), this.#subscriber);
    const ready = Promise.all(this.#handshake.map((command) => link.send(command))).catch((error) => {
      link.close(error);
      throw error;
    });
    return { link, ready };
  }
}

module.exports = { Connection };
