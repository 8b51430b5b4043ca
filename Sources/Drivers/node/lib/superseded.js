// SPDX-License-Identifier: Apache-2.0
// Limits how long a superseded id keeps requests from starting a new session. The daemon reports that an id was
// replaced, but not when. A marker key records that in its TTL, so the hosts' clocks do not matter.
'use strict';
const crypto = require('node:crypto');

/** @typedef {import('./channel').Channel} Channel */

const PROTECTION_MILLISECONDS = 10_000;
// The daemon's default for how long it reports an id as replaced.
const MARKER_MILLISECONDS = 300_000;

/** @param {string} id */
const keyOf = (id) => `holdfast:superseded:${crypto.createHash('sha256').update(id).digest('hex')}`;

/**
 * Starts the protection. Never fails, because the response must carry the new id.
 * @type {(channel: Channel, id: string) => Promise<void>}
 */
async function markSuperseded(channel, id) {
  await channel.send(['SET', keyOf(id), 1, 'PX', MARKER_MILLISECONDS, 'NX']).catch(() => {});
}

/**
 * Returns whether a request with this id may be concurrent with the one that replaced it.
 * @type {(channel: Channel, id: string) => Promise<boolean>}
 */
async function isProtected(channel, id) {
  const remaining = Number(await channel.send(['PTTL', keyOf(id)]).catch(() => MARKER_MILLISECONDS));
  if (remaining >= 0) return MARKER_MILLISECONDS - remaining < PROTECTION_MILLISECONDS;
  // The marker is still on its way, or the id was replaced by a client that writes none.
  await markSuperseded(channel, id);
  return true;
}

module.exports = { isProtected, markSuperseded };
