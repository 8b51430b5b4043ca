// SPDX-License-Identifier: Apache-2.0
'use strict';
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const path = require('node:path');
const { test } = require('node:test');
const session = require('express-session');
const { UnavailableError } = require('holdfast-sessions');
const { call, connect, newStore, site, unique } = require('./support');

const { APP_URL, APP_PASSWORD_URL, HOLDFAST_PROJECT } = process.env;
const library = (name) => require(path.join(path.dirname(require.resolve('holdfast-sessions')), 'lib', name));
const quiet = { error() {} };

function scratch(t) {
  const directory = fs.mkdtempSync('scratch-');
  t.after(() => fs.rmSync(directory, { recursive: true }));
  return path.resolve(directory);
}

test('ESM and CommonJS export the same classes', async () => {
  const esm = await import('holdfast-sessions');
  assert.deepEqual({ ...esm }, { ...require('holdfast-sessions') });
  const Store = require('holdfast-sessions/holdfast-store')(session);
  assert(new Store('memory://', { sessionNamespace: 'shop' }) instanceof session.Store);
});

test('holdfast-store.js loads through a symlink', (t) => {
  const link = path.join(scratch(t), 'holdfast-store.js');
  fs.symlinkSync(`${HOLDFAST_PROJECT}/Sources/Drivers/node/holdfast-store.js`, link);
  const store = new (require(link)(session))({ sendCommand() {} }, { sessionNamespace: '-', idleSeconds: 900, days: 2 });
  assert.deepEqual([store.idleSeconds, store.absoluteSeconds], [900, 172_800]);
});

test('addresses are parsed', () => {
  const { parseAddress } = library('settings');
  assert.equal(parseAddress('unix:///run/a%20b.sock').path, '/run/a b.sock');
  assert.deepEqual(parseAddress('rediss://:p%40ss@[::1]:7000'),
    { host: '::1', port: 7000, password: 'p@ss', isTLS: true, name: '[::1]:7000' });
});

test('an invalid setting is named, and a password is not quoted', () => {
  const invalid = [{ url: 'http://:secret@127.0.0.1' }, { url: 'redis://:secret%@127.0.0.1' }, { url: '' },
    { limit: 0 }, { limitPolicy: 'drop' }, { bind: true }, { protocol: 4 }, { timeoutSeconds: -1 }, { client: {} }];
  for (const options of invalid) {
    assert.throws(() => newStore(options),
      ({ message }) => message.includes(`option ${Object.keys(options)} must`) && !message.includes('secret'));
  }
});

test('lock and bind fail without store.middleware()', async (t) => {
  const { browser } = await site(t, { isBare: true, bind: 'enforce' });
  assert.match((await browser().visit(() => {})).text, /require store.middleware/);
});

test('replies are decoded only when they are complete', () => {
  const { decode } = library('resp');
  const bytes = Buffer.from('%2\r\n+a\r\n*3\r\n:-7\r\n_\r\n$-1\r\n+b\r\n$4\r\nü\r\n\r\n');
  for (let length = 0; length < bytes.length; length += 1) assert.equal(decode(bytes.subarray(0, length)), undefined);
  assert.deepEqual(decode(bytes), { value: ['a', [-7, null, null], 'b', 'ü\r\n'], end: bytes.length });
});

test('a server that is not holdfastd, or too old, is reported without the session id', async (t) => {
  const id = unique();
  for (const [reply, cause] of [['HTTP/1.1 400 Bad Request\r\n', /not RESP/],
    [`-ERR unknown command 'SESSION.GET', with args beginning with: '${id}'\r\n`, /connect to holdfastd/],
    ['-ERR SESSION.GET: argument 2 is not a valid option; allowed: IP\r\n', /older than this driver; upgrade/]]) {
    const url = path.join(path.relative('.', scratch(t)), 's');
    const server = net.createServer((socket) => socket.on('error', () => {}).once('data', () => socket.end(reply)));
    await once(server.listen(url), 'listening');
    t.after(() => server.close());
    const logs = [];
    const store = newStore({ url, logger: { error: (line) => logs.push(line) } });
    await assert.rejects(call(store, 'get', id), cause);
    assert.deepEqual(logs.map((line) => [cause.test(line), line.includes(id)]), [[true, false]]);
  }
});

test('an idle connection does not keep the process alive', () => {
  const script = `new (require('holdfast-sessions').HoldfastStore)(process.argv[1], { sessionNamespace: '-' })
    .devices('none').then(console.log)`;
  assert.equal(execFileSync(process.execPath, ['-e', script, APP_PASSWORD_URL], { encoding: 'utf8' }), '[]\n');
});

test('a closed store reconnects, and a missing socket is an outage', async () => {
  const store = newStore(APP_URL);
  await store.devices('nobody');
  store.close();
  assert.deepEqual(await store.devices('nobody'), []);
  await assert.rejects(newStore(`${APP_URL}.missing`, { logger: quiet }).devices('nobody'), UnavailableError);
});

/** A RESP3 connection that presents maps as the given function builds them, as the newer clients do. */
function resp3(build) {
  const connection = new (library('connection').Connection)({ url: APP_URL, protocol: 3 });
  const firstFields = ['data', 'id', 'cursor', 'handle', 'count', 'ok', 'token'];
  const convert = (reply) => {
    if (!Array.isArray(reply)) return reply;
    if (!firstFields.includes(reply[0])) return reply.map(convert);
    return build(reply.flatMap((name, index) => (index % 2 ? [] : [[name, convert(reply[index + 1])]])));
  };
  return async (command) => convert(await connection.send(command));
}

const clients = {
  'node-redis': connect,
  'a client that returns RESP3 maps as objects': () => ({ sendCommand: resp3(Object.fromEntries) }),
  'a client that returns RESP3 maps as Maps': () => ({ sendCommand: resp3((pairs) => new Map(pairs)) }),
  'a client with the interface of ioredis': () => {
    const send = resp3((pairs) => pairs.flat());
    return { call: (...command) => send(command), sendCommand: assert.fail };
  },
};
for (const [name, makeClient] of Object.entries(clients)) {
  test(`the store works with ${name}`, async (t) => {
    const { store, browser } = await site(t, { store: newStore(await makeClient(t), { lock: true }) });
    const [user, visitor] = [unique(), browser()];
    for (const count of [1, 2]) {
      assert.equal(await visitor.read(({ session: data }) => { data.n = (data.n ?? 0) + 1; return data.n; }), count);
    }
    await visitor.visit((request) => store.login(request, user));
    const devices = await visitor.read((request) => store.devices(user, request));
    assert.deepEqual(devices.map(({ ip, current }) => [ip, current]), [['127.0.0.1', true]]);
    assert.equal(await store.countFailedLogin(user), 1);
    assert.deepEqual([await store.revoke(user, devices[0].handle), await store.logoutEverywhere(user)]
      .map(({ count }) => count), [1, 0]);
  });
}

test('sessions pass between this store and the released single-file driver', async (t) => {
  const file = path.join(scratch(t), 'released.js');
  try {
    const source = 'a90a3d1:config/frameworks/drivers/holdfast-store.js';
    fs.writeFileSync(file, execFileSync('git', ['-C', HOLDFAST_PROJECT, 'show', source], { stdio: 'pipe' }));
  } catch {
    t.skip('this checkout has no Git history');
    return;
  }
  const sites = [await site(t, { isBare: true, store: new (require(file)(session))(await connect(t)) }), await site(t)];
  const user = unique();
  let cookie;
  for (let count = 1; count <= 4; count += 1) {
    const { store, browser } = sites[(count - 1) % 2];
    const visitor = browser(cookie);
    assert.equal(await visitor.read(async (request) => {
      request.session.n = (request.session.n ?? 0) + 1;
      if (count === 1) await store.login(request, user);
      return request.session.n;
    }), count);
    ({ cookie } = visitor);
  }
  assert.equal((await sites[1].store.logoutEverywhere(user)).count, 1);
});
