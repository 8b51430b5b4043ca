// SPDX-License-Identifier: Apache-2.0
// Stores sessions in the format of connect-redis, which Debian and PyPI do not have: JSON under sess:ID.
'use strict';
const { callbackify } = require('node:util');
const { Store } = require('express-session');
const { createClient } = require('redis');

module.exports = (path) => {
  const client = createClient({ socket: { path }, database: 2 });
  const ready = client.connect();
  const send = (...command) => ready.then(() => client.sendCommand(command));
  return Object.assign(new Store(), {
    get: callbackify(async (id) => JSON.parse(await send('GET', `sess:${id}`))),
    set: callbackify((id, session) => send('SET', `sess:${id}`, JSON.stringify(session), 'EX', '7200')),
    destroy: callbackify((id) => send('DEL', `sess:${id}`)),
  });
};
