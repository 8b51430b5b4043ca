// SPDX-License-Identifier: Apache-2.0
// Which user a session, or an argument of a helper, names.
'use strict';
const { createRequire } = require('node:module');
const { warnOnce } = require('./warnings');

/** @typedef {import('./data').Data} Data */

const loadedModules = createRequire(process.execPath).cache ?? {};

/**
 * @param {unknown} user
 * @returns {string | undefined} The user's id as text, or undefined if there is no user.
 */
function userID(user) {
  if (user === undefined || user === null || user === false || user === '') return undefined;
  // All users would share this name, and with it their device lists and limits.
  if (`${user}` === '[object Object]') throw new TypeError("holdfast-sessions: cannot find the user's id; pass the id");
  return `${user}`;
}

/**
 * @param {any} user An id, or an object with `id` or `_id`.
 * @returns {any} Undefined if the id is missing or composite.
 */
function idOf(user) {
  const idIn = (/** @type {any} */ value) => (typeof value === 'object' ? value?.id ?? value?._id : value);
  // The stored form comes first: the `id` of a MongoDB ObjectId is a buffer, but its JSON is a string.
  const id = idIn(typeof user?.toJSON === 'function' ? user.toJSON() : undefined) ?? idIn(user);
  const isComposite = typeof id === 'object' && (typeof id?.toString !== 'function' || `${id}` === '[object Object]');
  return isComposite ? undefined : id;
}

/** @param {unknown} user */
function userName(user) {
  const name = userID(idOf(user) ?? user);
  if (name === undefined) throw new TypeError('holdfast-sessions: the user is missing');
  return name;
}

/** @param {Data} session */
const passportUser = (session) => idOf(session.passport?.user);

/**
 * Returns the default `userFrom`. Passport's login counts unless the key holds a user.
 * @param {string | false} [key]
 * @returns {(session: Data) => any}
 */
const userUnder = (key) => (session) => {
  const own = key ? idOf(session[key]) ?? session[key] : undefined;
  return own || (passportUser(session) ?? own);
};

/**
 * An installed package proves nothing, because another one may depend on it.
 * @param {RegExp} pattern Matches the path of one of the package's files.
 */
const isLoaded = (pattern) => Object.keys(loadedModules).some((path) => pattern.test(path.replaceAll('\\', '/')));

/** @param {import('./settings').Settings} settings */
const remembersUsers = ({ rememberCookies }) => rememberCookies.length > 0 || isLoaded(/\/passport-remember-me[^/]*\//);

/**
 * A login that the store cannot see would keep its session id, and escape a logout everywhere.
 * @param {import('./settings').Settings} settings
 */
function requireKnownLogins({ namesLogins }) {
  if (namesLogins || isLoaded(/\/passport\/lib\/authenticator\.js$/)) return;
  throw new TypeError('holdfast-sessions: set the option userKey to the session key that holds the user, such as '
    + '"userId", or to false if the app has no logins, calls store.login() or loads Passport later');
}

/**
 * A guest id, by default 0, counts as a user only after a login by Passport or `store.login()`.
 * @param {Data} session
 * @param {import('./settings').Settings} settings
 * @param {string} [recorded] The user that Holdfast has for this session.
 * @returns {string | undefined}
 */
function userIn(session, settings, recorded) {
  const found = settings.userFrom(session);
  const user = Number.isNaN(found) ? undefined : userID(found);
  const isGuestID = (settings.guestIDs ?? [0]).some((id) => `${id}` === user);
  if (!isGuestID || recorded === user || `${passportUser(session)}` === user) return user;
  if (!settings.guestIDs) {
    warnOnce(settings.logger, 'the user id 0 counts as a guest; '
      + 'set guestIDs to [] if it is a real user, or else to [0]');
  }
  return undefined;
}

module.exports = { idOf, remembersUsers, requireKnownLogins, userID, userIn, userName, userUnder };
