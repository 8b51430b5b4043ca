// SPDX-License-Identifier: Apache-2.0
// The Express app that README.md describes.
'use strict';
const { once } = require('node:events');
const { IncomingMessage, ServerResponse } = require('node:http');
const { createInterface } = require('node:readline');
const { PassThrough } = require('node:stream');
const { callbackify, promisify } = require('node:util');
const express = require('express');
const session = require('express-session');

const { APP_STORE, APP_ADDRESS, APP_CARTS } = process.env;
const carts = require(APP_CARTS);
const secret = 'benchmark';

/** Debian has no connect-redis, so this store sends its commands. */
async function stockSessions() {
  const redis = require('redis').createClient({ url: `redis://${APP_ADDRESS}` });
  await redis.connect();
  const store = Object.assign(new session.Store(), {
    get: callbackify(async (id) => JSON.parse(await redis.get(id))),
    set: callbackify((id, data) => redis.setEx(id, 7200, JSON.stringify(data))),
    touch: callbackify((id) => redis.expire(id, 7200)),
    destroy: callbackify((id) => redis.del(id)),
  });
  return session({ secret, store, resave: false, saveUninitialized: false });
}

function holdfastSessions() {
  const { HoldfastStore } = require('../../../Sources/Drivers/node');
  return new HoldfastStore({ url: APP_ADDRESS, sessionNamespace: 'express', userKey: 'user' }).middleware({ secret });
}

async function render(page, request) {
  const argument = request.url.split('?')[1];
  if (page === 'login' && APP_STORE === 'stock') {
    const { cart, views } = request.session;
    await promisify(request.session.regenerate).call(request.session);
    Object.assign(request.session, { cart, views });
  }
  const data = request.session;
  if (page === 'guest') data.cart = carts[argument];
  if (page === 'guest' || page === 'save') data.views = (data.views ?? 0) + 1;
  if (page === 'login') data.user = argument;
  return `${data.views} ${data.cart.length} ${data.user ?? ''}`;
}

async function respond(app, [page, argument, cookie]) {
  const socket = Object.assign(new PassThrough().resume(), { remoteAddress: '192.0.2.1' });
  const request = new IncomingMessage(socket);
  Object.assign(request, { method: 'GET', url: `/${page}?${argument}` });
  request.headers = { host: 'localhost', 'user-agent': 'Benchmark', cookie };
  const response = new ServerResponse(request);
  response.assignSocket(socket);
  const finished = once(response, 'finish');
  app(request, response);
  await finished;
  response.emit('close');
  const body = response.statusCode === 200 ? response.locals.body : `status ${response.statusCode}`;
  return [body].concat(response.getHeader('set-cookie') ?? []);
}

async function main() {
  const app = express();
  app.use(APP_STORE === 'stock' ? await stockSessions() : holdfastSessions());
  for (const page of ['guest', 'save', 'login', 'read']) {
    app.get(`/${page}`, async (request, response) => {
      response.locals.body = await render(page, request);
      response.end(response.locals.body);
    });
  }
  async function run(lane) {
    const responses = [];
    for (const request of lane) responses.push(await respond(app, request));
    return responses;
  }
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await Promise.all(JSON.parse(line).map(run))));
  }
  process.exit();
}

main();
