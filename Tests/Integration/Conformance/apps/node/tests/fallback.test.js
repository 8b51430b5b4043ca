// SPDX-License-Identifier: Apache-2.0
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { setImmediate: nextIteration } = require('node:timers/promises');
const { call, connect, newStore, site, unique, until } = require('./support');

const who = (request) => [request.user ?? null, request.session.cart ?? null];
const daysAgo = (days) => new Date(Date.now() - days * 86_400_000);

/** An app that has switched stores. Its old records are never deleted, so only Holdfast can refuse a replay. */
async function switched(t, { fallback, ...options } = {}) {
  const [records, removed, previous] = [new Map(), [], await site(t, { url: 'memory://' })];
  const app = await site(t, {
    fallback: {
      since: daysAgo(29), read: (id) => ({ data: records.get(id) }), remove: (id) => removed.push(id), ...fallback,
    },
    ...options,
  });
  async function oldVisitor(user = unique()) {
    const visitor = previous.browser();
    const id = await visitor.read(async (request) => {
      await call(request, 'login', user);
      request.session.cart = 7;
      return request.sessionID;
    });
    records.set(id, await call(previous.store, 'get', id));
    return Object.assign(app.browser(visitor.cookie), { id, user });
  }
  return { ...app, records, removed, oldVisitor };
}

for (const options of [{}, { isBare: true }, { lock: true }]) {
  test(`concurrent first requests keep the login with ${JSON.stringify(options)}`, async (t) => {
    const { store, oldVisitor, removed } = await switched(t, options);
    const visitor = await oldVisitor();
    const users = await Promise.all(Array.from({ length: 6 }, (_, index) => visitor.read((request) => {
      request.session[index] = true;
      return who(request);
    })));
    assert.deepEqual(users, Array(6).fill([visitor.user, 7]));
    assert.equal(await visitor.read(({ session }) => Object.keys(session).filter((key) => key < 6).length), 6);
    assert.deepEqual([(await store.devices(visitor.user)).length, [...new Set(removed)]], [1, [visitor.id]]);
  });
}

test('the request that adopts a session holds its lock', async (t) => {
  const [client, visitor] = [await connect(t), await (await switched(t, { lock: true })).oldVisitor()];
  const lock = () => client.sendCommand(['SESSION.LOCK', visitor.id]).catch(({ message }) => message);
  assert.match(await visitor.read(lock), /^LOCKBUSY/);
});

test('a request keeps the login if a concurrent one has deleted the old record', async (t) => {
  let [calls, isAdopted] = [0, false];
  async function read(id) {
    calls += 1;
    if (calls > 1) return { data: records.get(id) };
    await until(() => isAdopted);
    return null;
  }
  const { records, oldVisitor } = await switched(t, { fallback: { read } });
  const visitor = await oldVisitor();
  const slow = visitor.read(who);
  await until(() => calls > 0);
  await visitor.visit(who);
  isAdopted = true;
  assert.deepEqual(await slow, [visitor.user, 7]);
});

test('a replayed cookie undoes no logout', async (t) => {
  const { store, oldVisitor, removed, browser } = await switched(t);
  const ends = [
    (visitor) => visitor.copy().visit((request) => call(request, 'logout')),
    async (visitor) => {
      await visitor.visit(who);
      await store.revoke(visitor.user, (await store.devices(visitor.user))[0].handle);
    },
    ({ user }) => store.logoutEverywhere(user),
    ({ user }) => browser().visit((request) => call(request, 'login', user).then(() => store.logoutOthers(request))),
    ({ id }) => call(store, 'destroy', id),
  ];
  for (const end of ends) {
    const visitor = await oldVisitor();
    await end(visitor);
    assert.deepEqual([await visitor.read(who), removed.includes(visitor.id)], [[null, null], true]);
  }
});

test('the hook can name the user', async (t) => {
  const user = unique();
  const read = (id) => ({ data: records.get(id), user: { id: user } });
  const { store, records, oldVisitor } = await switched(t, { fallback: { read } });
  await (await oldVisitor()).visit(who);
  assert.equal((await store.logoutEverywhere(user)).count, 1);
});

test('an error or a wrong result of read() fails the request, without showing the id', async (t) => {
  async function fail(id) {
    await nextIteration();
    throw Object.assign(new Error(`cannot open ${id}`), { code: 'ENOENT' });
  }
  for (const [read, message] of [[fail, /cannot open/], [() => ({ cookie: {} }), /must return/],
    [() => ({ data: 'text' }), /must return/]]) {
    const visitor = await (await switched(t, { fallback: { read } })).oldVisitor();
    const { status, cookies, text } = await visitor.visit(who);
    assert.deepEqual([status, cookies, message.test(text), text.includes(visitor.id)], [500, [], true, false]);
  }
});

test('an error of remove() is logged', async (t) => {
  const { oldVisitor, logs } = await switched(t, { fallback: { remove: (id) => Promise.reject(new Error(id)) } });
  const visitor = await oldVisitor();
  assert.deepEqual(await visitor.read(who), [visitor.user, 7]);
  assert.deepEqual(logs.map((line) => [line.includes('remove'), line.includes(visitor.id)]), [[true, false]]);
});

test('a record that is too large is kept', async (t) => {
  const { oldVisitor, records, removed } = await switched(t);
  const visitor = await oldVisitor();
  records.get(visitor.id).cart = 'x'.repeat(4_200_000);
  assert.deepEqual([await visitor.read(who), removed], [[null, null], []]);
});

test('a record that JSON cannot hold is logged and kept', async (t) => {
  const { oldVisitor, records, removed, logs } = await switched(t);
  for (const valueFor of [() => 1n, (record) => record]) {
    const visitor = await oldVisitor();
    records.get(visitor.id).cart = valueFor(records.get(visitor.id));
    assert.deepEqual([await visitor.read(who), removed], [[null, null], []]);
  }
  assert.equal(logs.filter((line) => line.includes('cannot convert')).length, 2);
});

test('a record with an invalid user is logged and kept', async (t) => {
  const { oldVisitor, records, removed, logs } = await switched(t);
  for (const user of ['*', 'x'.repeat(257)]) {
    const visitor = await oldVisitor();
    records.get(visitor.id).passport.user = user;
    assert.deepEqual([await visitor.read(who), removed], [[null, null], []]);
  }
  assert.ok(logs.some((line) => line.includes('user ID')));
});

test('the fallback ends after 30 days, and its settings are checked', async (t) => {
  const visitor = await (await switched(t, { fallback: { since: daysAgo(30), read: assert.fail } })).oldVisitor();
  assert.deepEqual(await visitor.read(who), [null, null]);
  const read = () => null;
  for (const since of [undefined, 0, 'soon', daysAgo(-1)]) {
    assert.throws(() => newStore({ fallback: { since, read } }), /option fallback must/);
  }
  assert.throws(() => newStore({ fallback: { since: '2026-01-01' } }), /option fallback must/);
  assert.throws(() => newStore({ fallback: { since: daysAgo(1), read }, migrate: true }), /not both/);
});

test('a daemon without IFNOTREVOKED gives a clear error', async (t) => {
  const real = await connect(t);
  const sendCommand = (command) => real.sendCommand(command.map((word) => word.replace('IFNOTREVOKED', 'UNKNOWN')));
  const { oldVisitor, removed } = await switched(t, { client: { sendCommand } });
  const { status, text } = await (await oldVisitor()).visit(who);
  assert.deepEqual([status, /upgrade holdfastd/.test(text), removed], [500, true, []]);
});
