// SPDX-License-Identifier: Apache-2.0
// How an app identifies itself to the daemon: the selector of its namespace, and the label of its sessions.
'use strict';
const crypto = require('node:crypto');

const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const UNNAMED = '-';
const ISO_8601 = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d)?)(?:[.,]\d+)?(?:Z|([+-]\d\d)(?::?(\d\d))?)?)?$/;

/** @param {unknown} value */
const isNamespace = (value) => typeof value === 'string' && (value === UNNAMED || NAME.test(value));

/**
 * `Date.parse` alone would read a time without a zone as local time, and accept February 30.
 * @param {unknown} time A Date or ISO 8601 text.
 * @returns {number} NaN if the time is invalid.
 */
function unixSeconds(time) {
  if (time instanceof Date) return Math.floor(time.getTime() / 1000);
  const [, day, clock = '00:00', hours = '+00', minutes = '00'] = typeof time === 'string' && ISO_8601.exec(time) || [];
  if (!day || !new Date(day).toJSON()?.startsWith(day)) return NaN;
  return Date.parse(`${day}T${clock}${hours}:${minutes}`) / 1000;
}

/**
 * @param {Partial<import('../index').Options>} options
 * @returns {string | undefined} The argument of SESSION.IN, or undefined for the unnamed namespace.
 */
function selectorFrom({ sessionNamespace: name, namespaceSince }) {
  if (!name) {
    throw new TypeError("holdfast-sessions: set the option sessionNamespace to a name of the app's own, such as "
      + '"shop", or to "-" to keep the sessions of one existing app that had no name');
  }
  if (!namespaceSince) return name === UNNAMED ? undefined : name;
  if (name === UNNAMED) {
    throw new TypeError('holdfast-sessions: the option namespaceSince requires a name in the option sessionNamespace');
  }
  return `${name}@${unixSeconds(namespaceSince)}`;
}

/**
 * Returns the app's label, followed by those of its previous secrets.
 * @param {{ secret?: unknown, name?: string }} options Those of express-session, as far as the store knows them.
 * @param {string} [database]
 */
function appLabels({ secret, name = 'connect.sid' }, database = '0') {
  const [current, ...previous] = [secret].flat();
  return [current || `${name}:${database}`, ...previous.filter(Boolean)].map(
    (key) => `express:${crypto.createHmac('sha256', key).update('holdfast app label').digest('hex').slice(0, 8)}`);
}

module.exports = { UNNAMED, appLabels, isNamespace, selectorFrom, unixSeconds };
