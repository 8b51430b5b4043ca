// SPDX-License-Identifier: Apache-2.0
'use strict';
const { STATUS_CODES } = require('node:http');

// Middleware such as compression moves 'drain' listeners to its own stream, so only that stream can wake a writer.
// Held writes therefore report backpressure only beyond this size, when their replay is certain to fill the stream.
const HELD_LENGTH_MAX = 1 << 20;

/**
 * Returns a function that restores the response's current status and headers.
 * @param {any} response
 */
function checkpoint(response) {
  const { statusCode } = response;
  const headers = response.getRawHeaderNames?.() ?? response.getHeaderNames();
  const values = headers.map((/** @type {string} */ name) => [name, response.getHeader(name)]);
  return () => {
    const kept = new Set(headers.map((/** @type {string} */ name) => name.toLowerCase()));
    for (const name of response.getHeaderNames()) if (!kept.has(name)) response.removeHeader(name);
    for (const [name, value] of values) response.setHeader(name, value);
    response.statusCode = statusCode;
  };
}

/**
 * Delays a response's first output until the session is saved. express-session sends the headers first, after which
 * a failed save could change neither the status nor the cookie.
 * @param {any} response
 * @param {object} hooks
 * @param {() => Promise<void> | undefined} hooks.save Returns a promise if the output has to wait.
 * @param {() => void} hooks.finish Runs after `save`, when the headers can be changed for the last time.
 * @param {() => ((error: unknown) => void) | undefined} hooks.errorHandler Returns the app's error handler, if any.
 */
function holdOutput(response, { save, finish, errorHandler }) {
  const discardPage = checkpoint(response);
  /** @type {Array<{ name: string, send: () => unknown }> | undefined} */
  let held;
  let heldLength = 0;
  let hasStarted = false;
  let isAbandoned = false;

  /** @param {any} error */
  function fail(error, hasEnded = false) {
    discardPage();
    finish();
    response.statusCode = error.status ?? 500;
    for (const [name, value] of Object.entries(error.headers ?? {})) response.setHeader(name, value);
    const handler = errorHandler();
    if (hasEnded && handler) return handler(error);
    // The route may still be streaming, so its later output must not reach the finished response.
    response.setHeader('Connection', 'close');
    response.end(STATUS_CODES[response.statusCode]);
    isAbandoned = true;
    return undefined;
  }

  /** @param {Promise<void>} saving */
  async function hold(saving) {
    const calls = /** @type {NonNullable<typeof held>} */ ([]);
    held = calls;
    // To the app, the headers are sent: later changes, such as a second res.send(), have no effect.
    const restorePage = checkpoint(response);
    Object.defineProperty(response, 'headersSent', { value: true, configurable: true });
    const failure = await saving.then(() => undefined, (error) => ({ error }));
    delete response.headersSent;
    held = undefined;
    const end = calls.findIndex(({ name }) => name === 'end');
    if (failure) return fail(failure.error, end >= 0);
    restorePage();
    finish();
    let isFull = false;
    for (const { name, send } of end < 0 ? calls : calls.slice(0, end + 1)) {
      const result = send();
      if (name === 'write') isFull = result === false;
    }
    if (end < 0 && heldLength > HELD_LENGTH_MAX && !isFull) response.emit('drain');
    return undefined;
  }

  // compression adds flush(), which must follow the writes that it applies to.
  for (const name of ['writeHead', 'flushHeaders', 'write', 'flush', 'end']) {
    const original = response[name];
    if (!original) continue;
    response[name] = (/** @type {any[]} */ ...args) => {
      if (!hasStarted && name !== 'flush') {
        hasStarted = true;
        const saving = save();
        if (saving) hold(saving).catch((error) => response.destroy(error));
        else finish();
      }
      if (!held && !isAbandoned) return original.apply(response, args);
      // Middleware such as compression calls writeHead again for as long as it sees no headers.
      if (name !== 'writeHead' || held?.length === 0) held?.push({ name, send: () => original.apply(response, args) });
      if (name !== 'write') return response;
      heldLength += args[0]?.length ?? 0;
      return !isAbandoned && heldLength <= HELD_LENGTH_MAX;
    };
  }
}

module.exports = { holdOutput };
