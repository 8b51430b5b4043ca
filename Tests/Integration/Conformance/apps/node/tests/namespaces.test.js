// SPDX-License-Identifier: Apache-2.0
// Namespaces and ignored options. The conformance scenarios cover what a browser can see of them.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { inspect } = require('node:util');
const { call, connect, newStore, site, unique, until } = require('./support');

const who = (request) => request.user;

async function logIn({ browser }, user) {
  const visitor = browser();
  const page = (request) => call(request, 'login', user).then(() => request.sessionID);
  return Object.assign(visitor, { id: (await visitor.visit(page)).value });
}

test('commands name the namespace', async () => {
  async function prefix(options) {
    const sent = [];
    await newStore({ sendCommand: async (command) => sent.push(...command) }, options).destroy('id');
    return sent.slice(0, -2);
  }
  assert.deepEqual(await prefix({ sessionNamespace: '-', namespaceSince: '' }), []);
  assert.deepEqual(await prefix({ sessionNamespace: '0' }), ['SESSION.IN', '0']);
});

test('an invalid name is a configuration error', () => {
  for (const sessionNamespace of ['-a', 'a:b', 'a@1', '{a}', 'a\n', 'ü', 'a'.repeat(65), 1]) {
    assert.throws(() => newStore('memory://', { sessionNamespace }), /option sessionNamespace must/);
  }
});

test('no store starts with namespaceSince', () => {
  assert.throws(() => newStore('memory://', { sessionNamespace: 'a', namespaceSince: '2020-01-01' }),
    /namespaceSince.*on 1.3, keep the name/);
});

test('the option namespace is ignored with a warning, as a leftover from another store', async () => {
  for (const namespace of ['shop', 'app:sess', 'a@1', 'a\n', 1, false]) {
    const [sent, logs] = [[], []];
    const options = { namespace, logger: { error: (line) => logs.push(line) } };
    await newStore({ sendCommand: async ([name]) => sent.push(name) }, options).destroy('id');
    assert.deepEqual([sent, logs.length], [['SESSION.DESTROY'], 1]);
    assert.match(logs[0], /ignoring the option namespace/);
  }
});

test('a daemon without namespaces gives a clear error, and gets no unnamed command', async () => {
  const [id, sent, logs] = [unique(), [], []];
  async function sendCommand(command) {
    sent.push(command[0]);
    throw new Error(`ERR unknown command '${command[0]}', with args beginning with: ${command.slice(1)}`);
  }
  const store = newStore({ sendCommand }, { sessionNamespace: 'a', logger: { error: (line) => logs.push(line) } });
  const error = await store.get(id).catch((caught) => caught);
  assert.match(error.message, /upgrade holdfastd/);
  assert.deepEqual([sent, logs.length, inspect([error, logs]).includes(id)], [['SESSION.IN'], 1, false]);
});

for (const [backend, url] of [['the daemon', process.env.APP_URL], ['memory://', 'memory://']]) {
  test(`${backend}: no event, watch or lookup crosses namespaces`, async (t) => {
    const [user, apps] = [unique(), []];
    const hasEvent = ({ events }) => events.some((event) => event.user === user);
    for (const namespace of [unique(), unique(), '-']) {
      const app = { ...await site(t, { url, sessionNamespace: namespace }), events: [], hasEnded: false };
      app.store.onRevocation((event) => app.events.push(event));
      await until(() => app.events.length > 0);
      app.visitor = await logIn(app, user);
      app.store.watch(app.visitor.id, () => { app.hasEnded = true; });
      apps.push(app);
    }
    for (const [index, app] of apps.entries()) {
      const found = await Promise.all(apps.map(({ store }) => store.lookUp(app.visitor.id)));
      assert.deepEqual(found.map(Boolean), apps.map((each) => each === app));
      await app.store.logoutEverywhere(user);
      await until(() => app.hasEnded && hasEvent(app));
      // An event that crossed would arrive before these.
      for (const { store, events } of apps) {
        const marker = unique();
        await store.logoutEverywhere(marker);
        await until(() => events.some((event) => event.user === marker));
      }
      assert.deepEqual(apps.map((each) => [hasEvent(each), each.hasEnded]),
        apps.map((_, other) => [other === index, other <= index]));
      app.events.length = 0;
    }
  });
}

test('a lock holds only in its namespace, even on a shared client', async (t) => {
  const client = await connect(t);
  const [shop, blog] = await Promise.all([0, 1].map(() => site(t, { client, sessionNamespace: unique(), lock: true })));
  const visitor = await logIn(shop, 'ann');
  await blog.store.set(visitor.id, { cookie: {}, passport: { user: 'bob' } });
  assert.deepEqual(await visitor.read(async ({ user }) => [user, await blog.browser(visitor.cookie).read(who)]),
    ['ann', 'bob']);
});

test('length() counts one namespace, and clear() is refused there', async (t) => {
  const apps = await Promise.all([unique(), unique(), '-'].map((name) => site(t, { sessionNamespace: name })));
  const user = unique();
  const visitors = await Promise.all(apps.map((app) => logIn(app, user)));
  await until(async () => await apps[0].store.length() === 1);
  await assert.rejects(apps[0].store.clear(), /namespace/);
  assert.deepEqual(await Promise.all(visitors.map((each) => each.read(who))), [user, user, user]);
});

test("a previous store's sessions are adopted into the namespace", async (t) => {
  const [client, user] = [await connect(t), unique()];
  const data = { cookie: {}, passport: { user } };
  for (const options of [{ migrate: true }, { fallback: { since: new Date(), read: () => ({ data }) } }]) {
    const [id, { store }] = [unique(), await site(t, { sessionNamespace: unique(), ...options })];
    await client.sendCommand(['SET', `sess:${id}`, JSON.stringify(data), 'EX', '600']);
    assert.deepEqual(await store.get(id), data);
    assert.equal((await store.devices(user)).length, 1);
  }
  assert.deepEqual(await newStore(client).devices(user), []);
});

test('each ignored option is logged once, without its value', () => {
  const client = (options) => ({ sendCommand: assert.fail, options });
  for (const [options, ...expected] of [
    [{ url: 'rediss://:hunter2@127.0.0.1:1/', tls: {}, limit: 1, limitPolicy: 'reject', migrate: { database: 1 } }],
    [{ url: 'redis://127.0.0.1:1/2' }, /database.*sessionNamespace/],
    [{ url: 'unix:///missing.sock?db=2&password=hunter2' }, /database.*sessionNamespace/, /parameter password/],
    [{ url: 'redis://hunter2@127.0.0.1:1#hunter2', tls: {} }, /user name/, /fragment/, /option tls/],
    [{ url: 'memory://', prefix: 'a:', ttl: 5, db: 1, lmit: 1 }, /prefix.*sessionNamespace/, /ttl/, /database/, /lmit/],
    [{ url: 'memory://', migrate: { db: 1 }, limitPolicy: 'reject' }, /migrate.db/, /limitPolicy/],
    [{ client: client({ database: 2 }), password: 'hunter2', protocol: 3 }, /password/, /protocol/, /database/],
    [{ client: client({ db: 0, keyPrefix: 'a:' }), migrate: { database: 1 } }, /migrate.database/, /keyPrefix/],
    [{ client: client({ db: 2 }), sessionNamespace: 'a', migrate: { database: 2 } }],
  ]) {
    const logs = [];
    const logger = { error: (line) => logs.push(line) };
    for (let count = 0; count < 2; count += 1) newStore({ ...options, logger }).close();
    assert.equal(logs.length, expected.length, `${logs}`);
    for (const [index, pattern] of expected.entries()) assert.match(logs[index], pattern);
    assert.doesNotMatch(`${logs}`, /hunter2/);
  }
});

test('middleware() reports a store that it replaces', async (t) => {
  assert.match(`${(await site(t, { middleware: { store: {} } })).logs}`, /ignoring the option store/);
});
