// SPDX-License-Identifier: Apache-2.0
// A page that counts its visitor's visits, with Debian's Express. What express-session would do around the store is done
// here, by its documented contract: neither Debian nor PyPI has that library.
'use strict';
const crypto = require('node:crypto');
const EventEmitter = require('node:events');
const express = require('express');
const redis = require('redis');

class Store extends EventEmitter {
  createSession(request, data) {
    request.session = { ...data, cookie: { ...data.cookie, toJSON: () => ({ originalMaxAge: null }) } };
    return request.session;
  }
}
const HoldfastStore = require('../../../Sources/Drivers/node/holdfast-store.js')({ Store });

async function main(socket, port) {
  const client = redis.createClient({ socket: { path: socket, connectTimeout: 2000 } });
  client.on('error', (error) => console.error(`${error}`));
  await client.connect();
  const store = new HoldfastStore(client);
  const ask = (name, ...words) => new Promise((resolve, reject) => {
    store[name](...words, (error, found) => (error ? reject(error) : resolve(found)));
  });
  const app = express();
  app.get('/:name', async (request, response) => {
    try {
      const given = /session=(\w+)/.exec(request.headers.cookie || '')?.[1];
      const found = given && await ask('get', given);
      request.sessionID = found ? given : crypto.randomBytes(24).toString('hex');
      store.createSession(request, found || { cookie: { originalMaxAge: null } });
      if (request.params.name === 'count') {
        request.session.visits = (request.session.visits || 0) + 1;
        await ask('set', request.sessionID, request.session);
        response.set('Set-Cookie', `session=${request.sessionID}; HttpOnly`);
      }
      response.send(`${request.session.visits || 0}`);
    } catch (error) {
      console.error(`${error}`);
      response.status(503).send(`${error}`);
    }
  });
  app.listen(port, '127.0.0.1');
}

main(process.env.WEB_SOCKET, Number(process.argv[2]));
