// SPDX-License-Identifier: Apache-2.0
// A page that counts its visitor's visits, with Debian's Express and the stand-in for express-session.
'use strict';
const express = require('express');
const redis = require('redis');
const session = require('../Conformance/apps/node/express-session');
const HoldfastStore = require('../../../Sources/Drivers/node/holdfast-store.js')(session);

async function main(socket, port) {
  const client = redis.createClient({ socket: { path: socket, connectTimeout: 2000 } });
  client.on('error', (error) => console.error(`${error}`));
  await client.connect();
  const store = new HoldfastStore(client, { sessionNamespace: '-', userKey: false });
  const app = express();
  app.use(session({ store, secret: 'web', resave: false, saveUninitialized: false }));
  app.get('/:name', (request, response) => {
    if (request.params.name === 'count') request.session.visits = (request.session.visits || 0) + 1;
    response.send(`${request.session.visits || 0}`);
  });
  app.listen(port, '127.0.0.1');
}

main(process.env.WEB_SOCKET, Number(process.argv[2]));
