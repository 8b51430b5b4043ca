// SPDX-License-Identifier: Apache-2.0
'use strict';
const crypto = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');
const express = require('express');
const session = require('express-session');
const { HoldfastStore } = require('holdfast-sessions');
const { Passport } = require('passport');
const { createClient } = require('redis');

const unique = () => crypto.randomBytes(16).toString('hex');
const call = (object, name, ...args) => promisify(object[name]).apply(object, args);

/** Takes the store's arguments. The namespace is `-` unless they have one. */
function newStore(target, options) {
  return new HoldfastStore(target, { sessionNamespace: target.sessionNamespace ?? '-', ...options });
}

/** The limit is shorter than a watch's periodic read, so that read cannot make up for a lost event. */
async function until(condition) {
  const deadline = Date.now() + 25_000;
  while (!await condition()) {
    if (Date.now() > deadline) throw new Error(`timed out waiting for ${condition}`);
    await sleep(10);
  }
}

async function connect(t) {
  const client = createClient({ socket: { path: process.env.APP_URL }, RESP: 2 });
  await client.connect();
  t.after(() => client.disconnect());
  return client;
}

/** Starts an app. `visit(page)` runs a function as a route, with the cookie of the browser that it belongs to. */
async function site(t, { store: given, isBare = false, middleware = {}, before = [], after = [], ...options } = {}) {
  const logs = [];
  const logger = { error: (line) => logs.push(line) };
  const store = given ?? newStore({ url: process.env.APP_URL, logger, ...options });
  const settings = { secret: 'test', cookie: { maxAge: 600_000, sameSite: 'lax' }, ...middleware };
  const passport = new Passport();
  passport.serializeUser((user, done) => done(null, user));
  passport.deserializeUser((user, done) => done(null, user));
  const pages = [];
  const app = express().set('env', 'test');
  const bare = { store, resave: false, saveUninitialized: false, ...settings };
  app.use(...before, isBare ? session(bare) : store.middleware(settings), ...after);
  app.use(passport.session());
  app.get('/:page', (request, response, next) => {
    Promise.resolve().then(() => pages[request.params.page](request, response, next)).then((value) => {
      if (!response.headersSent) response.json({ value });
    }, next);
  });
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => {
    server.close();
    server.closeAllConnections();
    if (!given) store.close();
  });

  const browser = (cookie = '') => ({
    cookie,
    copy() { return browser(this.cookie); },
    /** Returns the response as soon as its headers arrive. */
    async open(page, headers = {}) {
      const target = { host: '127.0.0.1', port: server.address().port, path: `/${pages.push(page) - 1}` };
      const request = http.get({ ...target, agent: false, headers: { cookie: this.cookie, ...headers } });
      return (await once(request, 'response'))[0];
    },
    async visit(page, headers) {
      const response = await this.open(page, headers);
      let text = '';
      for await (const chunk of response) text += chunk;
      const cookies = response.headers['set-cookie'] ?? [];
      this.cookie = cookies.find((each) => each.startsWith('connect.sid='))?.split(';')[0] ?? this.cookie;
      const value = text.startsWith('{') ? JSON.parse(text).value : undefined;
      return { status: response.statusCode, headers: response.headers, cookies, text, value };
    },
    async read(page) { return (await this.visit(page)).value; },
  });
  return { app, server, store, logs, browser };
}

module.exports = { call, connect, newStore, site, unique, until };
