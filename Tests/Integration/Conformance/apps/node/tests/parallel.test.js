// SPDX-License-Identifier: Apache-2.0
// What the conformance scenarios cannot reach: store.update(), other spellings of a path, and misplaced options.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { site } = require('./support');

/** Starts an app in which a request's header `target` replaces the URL that the store sees. */
async function shop(t) {
  const before = [(request, response, next) => {
    request.originalUrl = request.headers.target ?? request.originalUrl;
    next();
  }];
  const { store, browser } = await site(t, { before, lockPaths: ['/shop/pay'], lockWaitSeconds: 0 });
  const visitor = browser();
  await visitor.visit((request) => { request.session.cart = 1; });
  const whileLocked = (action) => visitor.copy().visit(action, { target: '/shop/pay' });
  return { store, visitor, whileLocked };
}

test('no spelling of a listed path avoids the lock', async (t) => {
  const { visitor, whileLocked } = await shop(t);
  const { value } = await whileLocked(() => Promise.all(
    ['/shop/pay?now', 'http://example.com/shop/pay', '/shop//pay', '/SHOP/pay', '/shop/list']
      .map(async (target) => (await visitor.copy().visit(() => {}, { target })).status)));
  assert.deepEqual(value, [503, 503, 503, 503, 200]);
});

test("store.update() does not write under another request's lock", async (t) => {
  const { store, visitor, whileLocked } = await shop(t);
  const increment = (request) => store.update(request, (data) => { data.cart += 1; });
  const { value } = await whileLocked(async () => (await visitor.copy().visit(increment)).status);
  assert.deepEqual([value, await visitor.read((request) => request.session.cart)], [503, 1]);
});

test('a lock option of middleware() is reported', async (t) => {
  const { logs } = await site(t, { middleware: { lockPaths: ['/pay'] } });
  assert.match(logs.join(), /ignoring the option lockPaths of middleware/);
});
