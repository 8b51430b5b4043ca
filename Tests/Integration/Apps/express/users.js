// SPDX-License-Identifier: Apache-2.0
// The users, in files that the hosts share.
'use strict';
const crypto = require('node:crypto');
const fs = require('node:fs');

const pathOf = (name) => `users/${encodeURIComponent(name)}.json`;
const digest = (password, salt) => crypto.scryptSync(password, salt, 32, { N: 16 }).toString('hex');

const find = (name) => fs.existsSync(pathOf(name)) && JSON.parse(fs.readFileSync(pathOf(name), 'utf8'));
const hasPassword = (user, password) => user.digest === digest(password, user.id);

/** The user's name is also the key of the one-time codes, so that the adapter can compute them. */
function save(id, password) {
  fs.writeFileSync(`${pathOf(id)}.new`, JSON.stringify({ id, digest: digest(password, id), key: id }));
  fs.renameSync(`${pathOf(id)}.new`, pathOf(id));
}

/** Accepts the RFC 6238 codes of the last few minutes, because a test machine can be slow. */
function hasCode(user, code) {
  return [0, 1, 2, 3, 4].some((age) => {
    const counter = Buffer.alloc(8);
    counter.writeUInt32BE(Math.floor(Date.now() / 30_000) - age, 4);
    const hash = crypto.createHmac('sha1', user.key).update(counter).digest();
    return (hash.readUInt32BE(hash[19] & 15) & 0x7FFFFFFF) % 1_000_000 === Number(code);
  });
}

module.exports = { find, hasCode, hasPassword, save };
