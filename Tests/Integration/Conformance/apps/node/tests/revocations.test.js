// SPDX-License-Identifier: Apache-2.0
// The revocation helpers, events and watches. Other test files revoke sessions on the same daemon meanwhile.
'use strict';
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const net = require('node:net');
const { test } = require('node:test');
const { call, connect, newStore, site, unique, until } = require('./support');

const { APP_URL, APP_PASSWORD_URL } = process.env;
const EVENTS = '__holdfast__:revocations';
const who = (request) => request.user;

async function device({ browser, store }, user = unique()) {
  const visitor = browser();
  const id = await visitor.read((request) => call(request, 'login', user).then(() => request.sessionID));
  const devices = await visitor.read((request) => store.devices(user, request));
  return Object.assign(visitor, { id, user, handle: devices.find(({ current }) => current).handle });
}

/** Resolves to the growing list of events once the store has subscribed. */
async function eventsOf(store) {
  const events = [];
  store.onRevocation((event) => events.push(event));
  await until(() => events.length > 0);
  return events;
}

/** A store that reads from the daemon through `intercept`, and gets only the events that the test publishes. */
async function scripted(t, intercept = (command, send) => send(command)) {
  const [client, sockets, reads, logs, ended] = [await connect(t), [], [], [], []];
  const frame = (...fields) => `*3\r\n${fields.map((each) => `$${each.length}\r\n${each}\r\n`).join('')}`;
  const state = { refusal: undefined, attempts: 0 };
  const server = net.createServer((socket) => socket.on('error', () => {}).once('data', () => {
    state.attempts += 1;
    sockets.push(socket);
    socket.write(state.refusal ?? frame('subscribe', '__holdfast__:gap', '1') + frame('subscribe', EVENTS, '2'));
  }));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const sendCommand = (command) => intercept(command, (each) => client.sendCommand(each))
    .finally(() => reads.push(command[1]));
  const url = `redis://127.0.0.1:${server.address().port}`;
  const store = newStore({ sendCommand }, { url, logger: { error: (line) => logs.push(line) } });
  t.after(() => {
    store.close();
    server.close();
  });
  const events = await eventsOf(store);
  async function publish(event, channel = EVENTS) {
    const count = events.length;
    sockets.at(-1).write(frame('message', channel, JSON.stringify(event)));
    await until(() => events.length > count);
  }
  const watch = ({ id }) => store.watch(id, () => ended.push(id));
  return { store, sockets, state, reads, logs, events, ended, publish, watch };
}

for (const [name, url] of [['the daemon', APP_URL], ['memory://', 'memory://']]) {
  test(`${name}: the helpers report their count and state, and each causes an event`, async (t) => {
    const app = await site(t, { url });
    const [{ store }, user, devices] = [app, unique(), []];
    const events = await eventsOf(store);
    assert.equal(events[0].type, 'missed');
    for (let count = 0; count < 4; count += 1) devices.push(await device(app, user));
    const results = [await store.revoke(user, devices[0].handle),
      await devices[1].read((request) => store.logoutOthers(request))];
    assert.deepEqual((await store.devices(user)).map(({ handle }) => handle), [devices[1].handle]);
    results.push(await store.logoutEverywhere({ id: user }));
    assert.deepEqual(results.map(({ count }) => count), [1, 2, 1]);
    for (const { state } of results) assert.match(state, /^(confirmed|pending)$/);
    const empty = { handle: null, reason: null, user: null, except: null };
    const expected = [{ type: 'session', ...empty, handle: devices[0].handle, reason: 'killed' },
      { type: 'user', ...empty, user, except: devices[1].handle }, { type: 'user', ...empty, user }];
    await until(() => expected.every((event) => events.some((each) => JSON.stringify(each) === JSON.stringify(event))));
    assert.deepEqual([await store.countFailedLogin(user), await store.countFailedLogin(user)], [1, 2]);
    assert.equal((await app.browser().visit((request) => store.logoutOthers(request))).status, 500);
  });

  test(`${name}: a watch of a bound session calls back once, for each way in which it ends`, async (t) => {
    const app = await site(t, { url, bind: 'enforce', limit: 1 });
    const [{ store }, ended, bystander] = [app, [], await device(app)];
    store.watch(bystander.id, () => ended.push('bystander'));
    const ends = {
      revoke: ({ user, handle }) => store.revoke(user, handle),
      everywhere: ({ user }) => store.logoutEverywhere(user),
      logout: (visitor) => visitor.visit((request) => call(request, 'logout')),
      login: (visitor) => visitor.visit((request) => call(request, 'login', visitor.user)),
      eviction: ({ user }) => device(app, user),
    };
    for (const [how, end] of Object.entries(ends)) {
      const visitor = await device(app);
      store.watch(visitor.id, () => ended.push('canceled'))();
      await visitor.visit((request) => { store.watch(request, () => ended.push(how)); });
      assert.equal(await visitor.read(who), visitor.user);
      assert.ok(!ended.includes(how));
      await end(visitor);
      await until(() => ended.includes(how));
    }
    for (const missing of [unique(), {}]) await new Promise((resolve) => { store.watch(missing, resolve); });
    assert.deepEqual(ended, Object.keys(ends));
  });

  test(`${name}: a failing callback is logged, and the others still run`, async (t) => {
    const { store, logs } = await site(t, { url });
    store.onRevocation(() => { throw new Error('thrown'); });
    store.onRevocation(() => Promise.reject(new Error('rejected')));
    const [events, user] = [await eventsOf(store), unique()];
    await store.logoutEverywhere(user);
    await until(() => events.some((event) => event.user === user));
    for (const word of ['thrown', 'rejected']) assert.ok(logs.some((line) => line.includes(word)));
  });
}

test('events arrive with a password and RESP3', async (t) => {
  const [{ store }, user] = [await site(t, { url: APP_PASSWORD_URL, protocol: 3 }), unique()];
  const events = await eventsOf(store);
  await store.logoutEverywhere(user);
  await until(() => events.some((event) => event.user === user));
});

test('an event causes reads only for the sessions that it names', async (t) => {
  const [app, { watch, publish, reads, ended }] = [await site(t), await scripted(t)];
  const first = await device(app);
  const [second, other] = [await device(app, first.user), await device(app)];
  for (const visitor of [first, second, other]) watch(visitor);
  await until(() => reads.length === 3);
  await publish({ type: 'session', handle: unique() });
  await publish({ type: 'user', user: unique(), except: null });
  await publish({ type: 'user', user: first.user, except: first.handle });
  await publish({ type: 'session', handle: other.handle });
  await until(() => reads.includes(other.id, 3));
  assert.deepEqual([reads.slice(3), ended], [[second.id, other.id], []]);
});

test('a watch reads again after a gap, an unknown message and a lost connection', async (t) => {
  const [app, { watch, publish, reads, ended, sockets, events }] = [await site(t), await scripted(t)];
  for (const cause of [() => publish('generation 2', '__holdfast__:gap'), () => publish({ type: 'new' }),
    () => sockets.at(-1).destroy(), () => publish({ type: 'all' })]) {
    const visitor = await device(app);
    watch(visitor);
    await until(() => reads.includes(visitor.id));
    await app.store.logoutEverywhere(visitor.user);
    await cause();
    await until(() => ended.includes(visitor.id));
  }
  assert.deepEqual(events.map(({ type }) => type), ['missed', 'missed', 'missed', 'missed', 'all']);
});

test('an event that arrives during the first read is not lost', async (t) => {
  const held = [];
  const { watch, publish, ended } = await scripted(t, async (command, send) => {
    const reply = await send(command);
    await new Promise((resolve) => { held.push(resolve); });
    return reply;
  });
  const app = await site(t);
  const visitor = await device(app);
  watch(visitor);
  await until(() => held.length > 0);
  await app.store.revoke(visitor.user, visitor.handle);
  await publish({ type: 'session', handle: visitor.handle });
  held[0]();
  await until(() => ended.length > 0);
});

test('a watch repeats its read during an outage, and reads every minute without events', async (t) => {
  let isDown = true;
  const { watch, reads, ended } = await scripted(t, async (command, send) => {
    if (isDown) throw new Error('NOMASTER there is no master');
    return send(command);
  });
  const app = await site(t);
  const visitor = await device(app);
  const timers = t.mock.method(globalThis, 'setTimeout').mock;
  const periodic = () => timers.calls.find((each) => each.arguments[1] === 60_000)?.arguments[0];
  watch(visitor);
  await until(() => reads.length > 0);
  isDown = false;
  await until(periodic);
  assert.deepEqual(ended, []);
  await app.store.logoutEverywhere(visitor.user);
  periodic()();
  await until(() => ended.length > 0);
});

test('a watch ends with a rotation that has a grace period', async (t) => {
  const [client, { watch, publish, reads, ended }] = [await connect(t), await scripted(t)];
  const [id, , , handle] = await client.sendCommand(['SESSION.CREATE', '{}']);
  watch({ id });
  await until(() => reads.length > 0);
  await client.sendCommand(['SESSION.REGENERATE', id, 'GRACE', '30000']);
  await publish({ type: 'session', handle });
  await until(() => ended.length > 0);
});

test('watches keep a limited number of reads in flight', async (t) => {
  let [count, peak] = [0, 0];
  const { watch, ended } = await scripted(t, (command, send) => {
    count += 1;
    peak = Math.max(peak, count);
    return send(command).finally(() => { count -= 1; });
  });
  for (let index = 0; index < 100; index += 1) watch({ id: unique() });
  await until(() => ended.length === 100);
  assert.equal(peak, 32);
});

test('a refused subscription is logged once and retried, and close() ends it', async (t) => {
  const { store, state, sockets, logs, events } = await scripted(t);
  state.refusal = '-NOAUTH Authentication required.\r\n';
  sockets[0].destroy();
  await until(() => state.attempts >= 3);
  state.refusal = undefined;
  await until(() => events.length === 2);
  assert.deepEqual(logs.map((line) => /cannot subscribe.*password option/.test(line)), [true]);
  store.close();
  await until(() => sockets.at(-1).destroyed);
});

test('a callback keeps the process alive until it is canceled', () => {
  const script = `const store = new (require('holdfast-sessions').HoldfastStore)(process.argv[1], { sessionNamespace: '-' });
    const cancel = store.onRevocation(() => setTimeout(() => { cancel(); console.log('done'); }, 200).unref());`;
  assert.match(execFileSync(process.execPath, ['-e', script, APP_URL], { encoding: 'utf8', timeout: 60_000 }), /done/);
});

test('events need a url and a callback', () => {
  assert.throws(() => newStore({ sendCommand() {} }).watch(unique(), () => {}), /option url/);
  assert.throws(() => newStore('memory://').onRevocation(), /must be a function/);
});

test('length() counts the sessions, clear() revokes them, and all() explains its error', async (t) => {
  // On the shared daemon, clear() would revoke the other tests' sessions.
  const [app, real, sent] = [await site(t, { url: 'memory://' }), await site(t), []];
  const [visitor] = [await device(app), await app.browser().visit((request) => { request.session.cart = 1; })];
  assert.equal(await call(app.store, 'length'), 2);
  await call(app.store, 'clear');
  assert.deepEqual([await app.store.length(), await visitor.read(who)], [0, undefined]);
  const sendCommand = async (command) => sent.push(command) && [3, 'pending'];
  assert.deepEqual([await newStore({ sendCommand }).clear(), sent],
    [{ count: 3, state: 'pending' }, [['SESSION.LOGOUTALL', '*']]]);
  await device(real);
  await until(async () => await real.store.length() > 0);
  await assert.rejects(call(real.store, 'all'), /store.all\(\) is not supported/);
});

test('clear() fails for a client that is not an administrator', async (t) => {
  const app = await site(t, { url: APP_PASSWORD_URL });
  const visitor = await device(app);
  await assert.rejects(call(app.store, 'clear'), /restricted to root/);
  assert.equal(await visitor.read(who), visitor.user);
});
