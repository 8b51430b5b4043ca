// SPDX-License-Identifier: Apache-2.0
'use strict';
const { isNamespace, selectorFrom } = require('./namespace');
const { userUnder } = require('./users');
const { ignoredOptions, warnOnce } = require('./warnings');

/** @typedef {Partial<import('../index').Options>} Options */
/**
 * @typedef {{ path?: string, host?: string, port?: number, isTLS?: boolean, password?: string, name: string }} Address
 */
/** @typedef {[string, (value: any) => boolean]} Rule */

/** @type {(...values: unknown[]) => Rule} */
const oneOf = (...values) => [`one of ${values.join(', ')}`, (value) => values.includes(value)];
/** @type {(type: string) => Rule} */
const ofType = (type) => [`of type ${type}`, (value) => typeof value === type];
/** @type {Rule} */
const positive = ['a positive number', (value) => Number(value) > 0 && Number.isFinite(Number(value))];

/** @param {unknown} value */
const isWait = (value) => typeof value === 'number' && value >= 0 && value <= 3600;

/** @param {unknown} value */
const isStrings = (value) => Array.isArray(value) && value.every((each) => typeof each === 'string');
/** @param {string} text */
const isPath = (text) => text.startsWith('/');

/**
 * A later date would keep the fallback in use after the daemon has forgotten the first logouts.
 * @param {any} value
 */
function isFallback({ since, read, remove = () => {} }) {
  return (typeof since === 'string' || since instanceof Date) && new Date(since).getTime() <= Date.now()
    && typeof read === 'function' && typeof remove === 'function';
}

/** @type {Record<string, Rule>} */
const RULES = {
  url: ofType('string'),
  client: ['a node-redis or ioredis client', (value) => typeof (value.call ?? value.sendCommand) === 'function'],
  sessionNamespace: ['up to 64 letters, digits, dots, underscores and hyphens, starting with a letter or digit',
    (value) => value === '' || isNamespace(value)],
  password: ofType('string'),
  protocol: oneOf(2, 3),
  tls: ofType('object'),
  timeoutSeconds: positive,
  idleSeconds: positive,
  days: positive,
  lock: ofType('boolean'),
  lockWaitSeconds: ['a number from 0 to 3600', isWait],
  lockPaths: ['an array of paths that start with /', (value) => isStrings(value) && value.every(isPath)],
  lastWriteWins: ['an array of session keys', isStrings],
  limit: ['an integer from 1 to 10000', (value) => Number.isInteger(value) && value >= 1 && value <= 10_000],
  limitPolicy: oneOf('evict', 'reject'),
  bind: oneOf('off', 'report', 'enforce'),
  userKey: ['a session key or false', (value) => value === false || (typeof value === 'string' && value !== '')],
  userFrom: ofType('function'),
  guestIDs: ['an array', Array.isArray],
  rememberCookies: ['an array', Array.isArray],
  onRevoke: ofType('function'),
  migrate: ['true or { prefix, database }', (value) => ['boolean', 'object'].includes(typeof value)],
  fallback: ['{ since, read, remove }, where since is the date of the switch and not in the future', isFallback],
  logger: ['an object with an error method', (value) => typeof value.error === 'function'],
};

/**
 * Validates the options and fills in the defaults.
 * @param {Options} options
 */
function settingsFrom(options) {
  const given = Object.entries(options).filter(([, value]) => value !== undefined && value !== null);
  for (const [name, value] of given) {
    if (Object.hasOwn(RULES, name) && !RULES[name][1](value)) {
      throw new TypeError(`holdfast-sessions: the option ${name} must be ${RULES[name][0]}`);
    }
  }
  const { migrate, ...rest } = /** @type {Options} */ (Object.fromEntries(given));
  for (const what of ignoredOptions({ ...rest, migrate }, [...Object.keys(RULES), 'namespaceSince'])) {
    warnOnce(rest.logger ?? console, `ignoring ${what}`);
  }
  // A session that is in both stores could be adopted again after its logout.
  if (migrate && rest.fallback) throw new TypeError('holdfast-sessions: set either migrate or fallback, not both');
  if (rest.userKey && rest.userFrom) throw new TypeError('holdfast-sessions: set either userKey or userFrom, not both');
  return {
    url: rest.client ? undefined : '/run/holdfast/holdfast.sock',
    lockWaitSeconds: 5,
    lockPaths: /** @type {string[]} */ ([]),
    lastWriteWins: /** @type {string[]} */ ([]),
    limitPolicy: 'evict',
    bind: 'off',
    userFrom: userUnder(rest.userKey),
    namesLogins: rest.userKey !== undefined || rest.userFrom !== undefined,
    rememberCookies: [],
    logger: console,
    ...rest,
    selector: selectorFrom(rest),
    migrate: migrate ? { prefix: 'sess:', database: 0, ...(migrate === true ? {} : migrate) } : undefined,
  };
}

/**
 * Parses a socket path or URL. The error does not quote the URL, which may contain a password.
 * @param {string} text
 * @returns {Address}
 */
function parseAddress(text) {
  if (text && !text.includes(':/')) return { path: text, name: text };
  try {
    const url = new URL(text);
    const password = decodeURIComponent(url.password) || undefined;
    if (url.protocol === 'unix:' && !url.host && url.pathname.length > 1) {
      const path = decodeURIComponent(url.pathname);
      return { path, name: path };
    }
    if (['redis:', 'rediss:'].includes(url.protocol) && url.hostname) {
      const [host, port] = [url.hostname.replace(/^\[|\]$/g, ''), Number(url.port || 6379)];
      return { host, port, password, isTLS: url.protocol === 'rediss:', name: `${url.hostname}:${port}` };
    }
  } catch {
    // Reported below.
  }
  throw new TypeError('holdfast-sessions: the option url must be a socket path, unix:///path, '
    + 'redis://host:port, rediss://host:port or memory://');
}

/** @typedef {ReturnType<typeof settingsFrom>} Settings */

module.exports = { isWait, parseAddress, settingsFrom };
