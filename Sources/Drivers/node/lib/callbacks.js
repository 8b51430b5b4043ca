// SPDX-License-Identifier: Apache-2.0
'use strict';

/** @typedef {(error?: any, result?: any) => void} Callback */

/**
 * Passes the result to `done`. Without a callback, it returns the promise, as connect-redis does.
 * @type {(promise: Promise<any>, done?: Callback) => Promise<any> | void}
 */
function callBack(promise, done) {
  // The rejection is always handled, because it would end the process of a caller that does not wait.
  promise.then((value) => done?.(null, value), (error) => done?.(error));
  return done ? undefined : promise;
}

/** @param {unknown} callback */
function requireCallback(callback) {
  if (typeof callback !== 'function') throw new TypeError('holdfast-sessions: the callback must be a function');
}

module.exports = { callBack, requireCallback };
