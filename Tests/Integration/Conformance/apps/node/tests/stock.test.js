// SPDX-License-Identifier: Apache-2.0
// What apps rely on with other stores: partitioned cookies, and their own error handlers.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { SessionBusyError } = require('holdfast-sessions');
const { call, connect, site, unique } = require('./support');

test('every session cookie is partitioned, also its deletion', async (t) => {
  const { store, browser } = await site(t, { middleware: { cookie: { sameSite: 'none', partitioned: true } } });
  const visitor = browser();
  const logIn = (request) => store.login(request, unique());
  const pages = [(request) => { request.session.cart = 1; }, logIn, async (request) => {
    await logIn(request);
    await call(request.session, 'destroy');
  }];
  for (const page of pages) {
    const { cookies } = await visitor.visit(page, { 'X-Forwarded-Proto': 'https' });
    assert.equal(cookies.length, 1);
    for (const attribute of [/; Partitioned/, /; Secure/, /; SameSite=None/i]) assert.match(cookies[0], attribute);
  }
  assert.equal(visitor.cookie, 'connect.sid=');
});

test("the app's error handler answers a busy read and a conflict", async (t) => {
  const client = await connect(t);
  for (const lock of [true, undefined]) {
    const { app, browser } = await site(t, { lock, lockWaitSeconds: 0 });
    app.use((error, request, response, next) => (
      error instanceof SessionBusyError ? response.status(429).send('busy') : next(error)));
    const visitor = browser();
    const id = await visitor.read((request) => {
      request.session.cart = 1;
      return request.sessionID;
    });
    if (lock) await client.sendCommand(['SESSION.LOCK', id, 'TTL', '60000']);
    const { status, text } = await visitor.visit(async (request) => {
      await client.sendCommand(['SESSION.SET', id, JSON.stringify({ ...request.session, cart: 7 })]);
      request.session.cart = 2;
    });
    assert.deepEqual([status, text], [429, 'busy']);
  }
});
