// SPDX-License-Identifier: Apache-2.0
// Warnings about options that the store accepts but ignores.
'use strict';
const { UNNAMED } = require('./namespace');

/** @typedef {Partial<import('../index').Options>} Options */

const USE_NAMESPACE = 'the option sessionNamespace keeps apps apart';
/** The options of connect-redis, with what replaces each. */
const STOCK_OPTIONS = new Map([
  ['prefix', `${USE_NAMESPACE}, and migrate.prefix finds existing sessions`],
  ['ttl', 'set idleSeconds'],
  ['disableTTL', 'every session expires, so set idleSeconds and days'],
  ['disableTouch', 'set days for a fixed lifetime'],
  ['serializer', 'sessions are stored as JSON'],
  ['scanCount', 'the store never scans'],
]);

/** @type {WeakMap<object, Set<string>>} */
const logged = new WeakMap();

/** @type {(logger: NonNullable<Options['logger']>, message: string) => void} */
function warnOnce(logger, message) {
  const messages = logged.get(logger) ?? new Set();
  if (!messages.has(message)) logger.error(`holdfast-sessions: ${message}`);
  logged.set(logger, messages.add(message));
}

/** @param {Options} options */
function urlOf({ url = '' }) {
  try {
    return /^(rediss?|unix):\//i.test(url) ? new URL(url) : undefined;
  } catch {
    // The connection reports an invalid URL.
    return undefined;
  }
}

/**
 * @param {Pick<Options, 'url' | 'client'>} options
 * @returns {string | undefined} The database that a stock store would use with this client or URL.
 */
function databaseOf(options) {
  const [url, client] = [urlOf(options), /** @type {any} */ (options.client)?.options];
  const path = url?.protocol === 'unix:' ? '' : url?.pathname.slice(1);
  return `${client?.database || client?.db || path || url?.searchParams.get('db') || ''}` || undefined;
}

/**
 * @param {Options} options
 * @returns {Generator<string>} No value is quoted, because it could be a password.
 */
function* ignoredInAddress(options) {
  const url = urlOf(options);
  if (databaseOf({ url: options.url })) yield `the database number in url; ${USE_NAMESPACE}`;
  if (url?.username) yield 'the user name in url; Holdfast checks only the password';
  if (url?.hash) yield 'the fragment of url; remove it';
  for (const name of url?.searchParams.keys() ?? []) {
    if (name !== 'db') yield `the parameter ${name} in url; use the store's options`;
  }
  if (options.tls && url?.protocol !== 'rediss:') yield 'the option tls; it applies only to a rediss:// url';
}

/**
 * @param {Options} options
 * @returns {Generator<string>}
 */
function* ignoredWithClient({ client, url, sessionNamespace, password, protocol, migrate }) {
  if (password && !url) yield 'the option password; set it on the client';
  if (protocol) yield 'the option protocol; set it on the client';
  const database = databaseOf({ client });
  if (typeof migrate === 'object' && migrate.database !== undefined && `${migrate.database}` !== (database ?? '0')) {
    yield 'the option migrate.database; select that database on the client';
  }
  // The app may need these for its other uses of the client, so a namespace is enough to end the warnings.
  if (sessionNamespace !== UNNAMED) return;
  if (database) yield `the client's database for native sessions; ${USE_NAMESPACE}`;
  if (/** @type {any} */ (client).options?.keyPrefix) yield `the client's keyPrefix; ${USE_NAMESPACE}`;
}

/**
 * @param {Options} options
 * @param {string[]} known The names of the store's options.
 * @returns {Generator<string>} What is ignored, and what to do about it.
 */
function* ignoredOptions(options, known) {
  const nested = Object.keys(options.migrate ?? {}).filter((name) => name !== 'prefix' && name !== 'database');
  for (const name of [...Object.keys(options), ...nested.map((each) => `migrate.${each}`)]) {
    if (STOCK_OPTIONS.has(name)) yield `the connect-redis option ${name}; ${STOCK_OPTIONS.get(name)}`;
    else if (name === 'db' || name === 'database') yield `the database in the option ${name}; ${USE_NAMESPACE}`;
    // Other stores call their key prefix `namespace`. Treating such a leftover as a name would log everybody out.
    else if (name === 'namespace') yield `the option namespace; ${USE_NAMESPACE}`;
    else if (!known.includes(name)) yield `the unknown option ${name}; check its spelling`;
  }
  if (options.limitPolicy && !options.limit) yield 'the option limitPolicy; it applies only with limit';
  yield* ignoredInAddress(options);
  if (options.client) yield* ignoredWithClient(options);
}

module.exports = { ignoredOptions, warnOnce };
