// SPDX-License-Identifier: Apache-2.0
'use strict';

const OUTAGE_CODES = new Set(['NOMASTER', 'OVERLOADED', 'UNCERTAIN', 'UNREPLICATED']);

/** The message starts with the error code. Express reads `status` and `headers`. */
class HoldfastError extends Error {
  status = 500;
  /** @type {Record<string, string>} */
  headers = { 'Cache-Control': 'no-store' };

  /** @param {string} message */
  constructor(message) {
    super(message);
    this.name = new.target.name;
    this.code = message.split(' ', 1)[0];
  }
}

class UnavailableError extends HoldfastError {
  status = 503;
  headers = { 'Cache-Control': 'no-store', 'Retry-After': '2' };
}

class SessionBusyError extends UnavailableError {}

class SessionLimitError extends HoldfastError {
  status = 409;
}

class RememberMeError extends HoldfastError {
  /**
   * @param {import('../index').Revocation} revocation
   * @param {string} [advice]
   */
  constructor(revocation, advice = 'invalidate its token in the option onRevoke') {
    super(`ERR the sessions were revoked, but a remember-me cookie can log their devices in again; ${advice}`);
    this.revocation = revocation;
  }
}

/**
 * Converts an error reply. The client library's own error is dropped, because it can hold the command's arguments.
 * @param {string} reply
 */
function errorFor(reply) {
  if (reply.startsWith('ERR unknown command')) {
    return new HoldfastError(
      'ERR the server lacks the session commands; connect to holdfastd instead of Redis, or upgrade holdfastd');
  }
  if (/^ERR (.*is not a valid option|too many arguments)/.test(reply)) {
    return new HoldfastError(`ERR the daemon is older than this driver; upgrade holdfastd (${reply})`);
  }
  const [code] = reply.split(' ', 1);
  if (code === 'NOAUTH') return new HoldfastError('NOAUTH Holdfast requires a password; set the password option');
  if (code === 'SESSIONLIMIT') return new SessionLimitError(reply);
  if (code === 'LOCKBUSY' || code === 'LOCKLOST') return new SessionBusyError(reply);
  return OUTAGE_CODES.has(code) ? new UnavailableError(reply) : new HoldfastError(reply);
}

/**
 * @param {unknown} error
 * @param {...string} codes
 * @returns {error is HoldfastError}
 */
function hasCode(error, ...codes) {
  return error instanceof HoldfastError && codes.includes(error.code);
}

/**
 * A rejection handler for a session that the daemon will never accept, because of its size or its user id.
 * @param {unknown} error
 * @returns {undefined}
 */
function ignoreUnstorable(error) {
  return hasCode(error, 'ERR') && error.message.includes(' user ID ') ? undefined : ignoring('TOOBIG')(error);
}

/**
 * Returns a rejection handler that turns the given error codes into undefined.
 * @param {...string} codes
 * @returns {(error: unknown) => undefined}
 */
function ignoring(...codes) {
  return (error) => {
    if (!hasCode(error, ...codes)) throw error;
    return undefined;
  };
}

module.exports = {
  HoldfastError, RememberMeError, SessionBusyError, SessionLimitError, UnavailableError, errorFor, hasCode,
  ignoreUnstorable, ignoring,
};
