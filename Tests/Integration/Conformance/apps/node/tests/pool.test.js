// SPDX-License-Identifier: Apache-2.0
// What the store sends, and over how many connections.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { test } = require('node:test');
const { newStore, site, unique, until } = require('./support');

/** Forwards connections to the daemon. `holding` keeps back a command until that many are waiting. */
async function relay(t) {
  const sockets = [];
  const received = [];
  let hold;
  const server = net.createServer((socket) => {
    const daemon = net.connect(process.env.APP_URL).on('error', () => {});
    sockets.push(socket);
    daemon.pipe(socket);
    socket.on('error', () => {}).on('close', () => daemon.destroy()).on('data', (chunk) => {
      received.push(chunk);
      const count = hold ? `${chunk}`.split(`\n${hold.name}\r`).length - 1 : 0;
      if (count === 0) daemon.write(chunk);
      else hold.waiting.push({ socket, count, forward: () => daemon.write(chunk) });
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return {
    url: `redis://127.0.0.1:${server.address().port}`,
    sockets,
    received,
    /** Runs the tasks concurrently, and returns the number of connections on which their command waited. */
    async holding(name, tasks) {
      const waiting = [];
      hold = { name, waiting };
      const results = Promise.all(tasks.map((task) => task()));
      await until(() => waiting.reduce((sum, { count }) => sum + count, 0) === tasks.length);
      hold = undefined;
      for (const { forward } of waiting) forward();
      await results;
      return new Set(waiting.map(({ socket }) => socket)).size;
    },
  };
}

const lookups = (store, count) => Array.from({ length: count }, () => () => store.lookUp(unique()));

for (const lock of [undefined, true]) {
  test(`no command of 32 visitors waits behind another one, with lock: ${lock}`, async (t) => {
    const { url, sockets, holding } = await relay(t);
    const { store, browser, logs } = await site(t, { url, lock });
    const visitors = Array.from({ length: 32 }, () => browser());
    const count = (request) => { request.session.count = (request.session.count ?? 0) + 1; };
    const pages = [['SESSION.CREATE', count], ['SESSION.REGENERATE', (request) => store.login(request, unique())],
      [lock ? 'SESSION.LOCK' : 'SESSION.GET', count], ['SESSION.SET', count]];
    for (const [name, page] of pages) {
      assert.equal(await holding(name, visitors.map((visitor) => () => visitor.visit(page))), 32, name);
    }
    for (const visitor of visitors) assert.equal(await visitor.read((request) => request.session.count), 3);
    assert.deepEqual([sockets.length, logs], [32, []]);
  });
}

test('the pool grows only on demand, and up to 64 connections', async (t) => {
  const { url, sockets, holding } = await relay(t);
  const store = newStore(url);
  t.after(() => store.close());
  for (const lookUp of lookups(store, 5)) await lookUp();
  assert.equal(sockets.length, 1);
  assert.equal(await holding('SESSION.GET', lookups(store, 200)), 64);
  store.close();
  await until(() => sockets.every((socket) => socket.destroyed));
});

test('calls for one session take effect in order, even if the app does not wait for them', async (t) => {
  const { url, holding } = await relay(t);
  const store = newStore(url);
  t.after(() => store.close());
  await Promise.all(Array.from({ length: 200 }, async () => {
    const id = unique();
    const [, stored] = await Promise.all([store.set(id, { cookie: {}, id }), store.lookUp(id)]);
    assert.equal(stored?.id, id);
  }));
  const id = unique();
  assert.equal(await holding('SESSION.GET', Array(8).fill(() => store.lookUp(id))), 1);
});

test('a command succeeds after all idle connections were lost', async (t) => {
  const { url, sockets, holding } = await relay(t);
  const store = newStore(url);
  t.after(() => store.close());
  await holding('SESSION.GET', lookups(store, 8));
  // As after a reboot of the daemon's host, each connection learns of its loss only when it is used.
  for (const socket of sockets) socket.removeAllListeners('data').on('data', () => socket.destroy());
  assert.deepEqual(await store.devices(unique()), []);
});

test('a login sends the data only with its one write', async (t) => {
  const { url, received } = await relay(t);
  const { store, browser } = await site(t, { url });
  const [visitor, cart] = [browser(), unique()];
  await visitor.visit((request) => { request.session.cart = cart; });
  received.length = 0;
  await visitor.visit(async (request) => {
    await store.login(request, unique());
    request.session.name = 'Ada';
  });
  assert.deepEqual(received.join('').match(new RegExp(`SESSION\\.\\w+|${cart}`, 'g')),
    ['SESSION.GET', 'SESSION.REGENERATE', 'SESSION.SET', cart, cart]);
  assert.deepEqual(await visitor.read(({ session }) => [session.cart, session.name]), [cart, 'Ada']);
});
