// SPDX-License-Identifier: Apache-2.0
'use strict';
const { matches } = require('./json');

/** @typedef {Record<string, any>} Data */

/**
 * @param {string} text
 * @returns {Data | undefined} Undefined unless the text is a JSON object.
 */
function parseObject(text) {
  try {
    const value = JSON.parse(text);
    return value && typeof value === 'object' && !Array.isArray(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Applies the difference between `base` and `mine` to `theirs`, key by key. All four are JSON objects.
 * @param {string} mine
 * @param {string} base
 * @param {string} theirs
 */
function merge(mine, base, theirs) {
  const [changed, before, result] = [mine, base, theirs].map((text) => new Map(Object.entries(JSON.parse(text))));
  for (const key of before.keys()) if (!changed.has(key)) result.delete(key);
  for (const [key, value] of changed) {
    if (JSON.stringify(value) !== JSON.stringify(before.get(key))) result.set(key, value);
  }
  return JSON.stringify(Object.fromEntries(result));
}

/** @type {(mine: Data, base: Data) => string[]} The keys in which two sessions differ. */
function changedKeys(mine, base) {
  return Object.keys({ ...base, ...mine }).filter((key) => JSON.stringify(mine[key]) !== JSON.stringify(base[key]));
}

/**
 * The keys that hold the app's data. Passport leaves an empty object behind after a logout.
 * @param {Data} session
 */
function dataKeys(session) {
  return Object.keys(session).filter((key) => key !== 'cookie' && session[key] !== undefined
    && !(key === 'passport' && JSON.stringify(session[key]) === '{}'));
}

/**
 * Replaces everything in `target` except its cookie.
 * @param {Data} source
 * @param {Data} target
 */
function copyData(source, target) {
  for (const key of Object.keys(target)) if (key !== 'cookie' && !Object.hasOwn(source, key)) delete target[key];
  for (const key of Object.keys(source)) {
    // Like express-session, skip keys that would replace a session's id or methods.
    if (key !== 'cookie' && (!(key in target) || Object.keys(target).includes(key))) target[key] = source[key];
  }
}

/**
 * @param {Data | undefined} cookie
 * @returns {number | undefined} The cookie's `maxAge` in seconds, or undefined if it expires with the browser.
 */
function cookieAge(cookie) {
  const maxAge = cookie?.originalMaxAge;
  return Number.isFinite(maxAge) ? Math.max(1, Math.ceil(maxAge / 1000)) : undefined;
}

/**
 * Apps end a session by moving its cookie's expiry into the past, which other stores honor.
 * @param {Data | undefined} cookie
 */
const hasExpired = (cookie) => typeof cookie?.originalMaxAge === 'number' && cookie.originalMaxAge <= 0;

/**
 * Whether the app has copied all of a session into the one that `regenerate()` gave it. Equal values count as
 * copies, except in a Passport login, which builds an equal value for the same user.
 * @type {(former: Data, session: Data, isLogin: boolean) => boolean}
 */
function isCarriedOver(former, session, isLogin) {
  const keys = dataKeys(former);
  const isCopied = (/** @type {string} */ key) => session[key] === former[key]
    || (!isLogin && key in session && JSON.stringify(session[key]) === JSON.stringify(former[key]));
  return session.cookie === former.cookie || (keys.length > 0 && keys.every(isCopied));
}

/**
 * Returns a session's members to store. express-session moves the cookie's expiry in every request, which must not
 * count as a change.
 * @type {(session: Data, storedCookie?: Data) => Data}
 */
function storable(session, storedCookie) {
  const cookie = session.cookie?.toJSON?.() ?? session.cookie;
  const isSame = storedCookie && cookieAge(cookie) === cookieAge(storedCookie)
    && Object.keys({ ...cookie, ...storedCookie })
      .every((name) => name === 'expires' || name === 'originalMaxAge' || matches(cookie?.[name], storedCookie[name]));
  return { ...session, cookie: isSame ? storedCookie : cookie };
}

module.exports = {
  changedKeys, cookieAge, copyData, dataKeys, hasExpired, isCarriedOver, merge, parseObject, storable,
};
