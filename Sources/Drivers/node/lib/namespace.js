// SPDX-License-Identifier: Apache-2.0
'use strict';

const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const UNNAMED = '-';

/** @param {unknown} value */
const isNamespace = (value) => typeof value === 'string' && (value === UNNAMED || NAME.test(value));

/**
 * @param {{ sessionNamespace?: string, namespaceSince?: unknown }} options
 * @returns {string | undefined} The argument of SESSION.IN, or undefined for the unnamed namespace.
 */
function selectorFrom({ sessionNamespace: name, namespaceSince }) {
  if (!name) {
    throw new TypeError("holdfast-sessions: set the option sessionNamespace to a name of the app's own, such as "
      + '"shop", or to "-" to keep the sessions of one existing app that had no name');
  }
  // Ignoring this option would log out the users whose sessions have not moved yet.
  if (namespaceSince) {
    throw new TypeError('holdfast-sessions: the option namespaceSince no longer exists; finish the switch on 1.3, '
      + 'keep the name, and remove the option');
  }
  return name === UNNAMED ? undefined : name;
}

module.exports = { UNNAMED, isNamespace, selectorFrom };
