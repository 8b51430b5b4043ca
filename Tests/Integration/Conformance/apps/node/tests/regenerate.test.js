// SPDX-License-Identifier: Apache-2.0
// What remains of a session after regenerate().
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { MemoryStore } = require('express-session');
const { call, site, unique } = require('./support');

test('a deep copy across regenerate() keeps concurrent changes', async (t) => {
  const visitor = (await site(t)).browser();
  await visitor.visit(({ session }) => { session.cart = { items: [1] }; });
  await visitor.visit(async (request) => {
    await visitor.copy().visit(({ session }) => { session.theme = 'dark'; });
    const cart = JSON.parse(JSON.stringify(request.session.cart));
    await call(request.session, 'regenerate');
    request.session.cart = cart;
  });
  assert.deepEqual(await visitor.read(({ session }) => [session.cart, session.theme]), [{ items: [1] }, 'dark']);
});

test('a second Passport login of the same user is not a copy', async (t) => {
  const [visitor, user] = [(await site(t)).browser(), unique()];
  await visitor.visit((request) => call(request, 'login', user));
  await visitor.visit(async (request) => {
    await visitor.copy().visit(({ session }) => { session.isVerified = true; });
    await call(request, 'login', user);
  });
  assert.deepEqual(await visitor.read((request) => [request.user, 'isVerified' in request.session]), [user, false]);
});

const generate = (request) => request.sessionStore.generate(request);
const regenerate = (request) => call(request.session, 'regenerate');

for (const steps of [[generate, regenerate], [regenerate, generate]]) {
  test(`${steps[0].name}() and then ${steps[1].name}() log the browser out, as with the stock store`, async (t) => {
    for (const options of [{ store: new MemoryStore(), isBare: true }, {}, { isBare: true }]) {
      const visitor = (await site(t, options)).browser();
      await visitor.visit((request) => call(request, 'login', unique()));
      const copy = visitor.copy();
      await visitor.visit(async (request) => { for (const step of steps) await step(request); });
      const logins = await Promise.all([visitor, copy].map((each) => each.read(({ user }) => Boolean(user))));
      // regenerate() revokes only the id that the request has at that time.
      assert.deepEqual(logins, [false, steps[0] === generate], JSON.stringify(Object.keys(options)));
    }
  });
}
