// SPDX-License-Identifier: Apache-2.0
// The store together with the rest of an app: other middleware, failing routes, sockets and lookups.
'use strict';
const assert = require('node:assert/strict');
const { EventEmitter, once } = require('node:events');
const { Readable } = require('node:stream');
const { text } = require('node:stream/consumers');
const { test } = require('node:test');
const { promisify } = require('node:util');
const { createGunzip } = require('node:zlib');
const compression = require('compression');
const session = require('express-session');
const { call, connect, newStore, site, unique } = require('./support');

// A response that hangs must fail its test.
const bounded = { timeout: 30_000 };
const gzip = { 'accept-encoding': 'gzip' };
const put = (key, value) => (request) => { request.session[key] = value; };
const logIn = (user) => (request) => call(request, 'login', user, { keepSessionInfo: true });
const contents = (request) => ({ ...request.session, cookie: undefined });
const sessionID = (request) => request.sessionID;

for (const position of ['before', 'after']) {
  test(`compression ${position} sessions: a piped stream arrives`, bounded, async (t) => {
    const visitor = (await site(t, { [position]: [compression()] })).browser();
    for (const [count, headers] of [[3, gzip], [300, gzip], [300, {}]]) {
      const chunks = Array.from({ length: count }, (_, index) => `${index}`.repeat(5000));
      const response = await visitor.open((request, output) => {
        request.session.cart = unique();
        return once(Readable.from(chunks).pipe(output.type('html')), 'close');
      }, headers);
      assert.ok(await text(headers === gzip ? response.pipe(createGunzip()) : response) === chunks.join(''));
    }
  });

  test(`compression ${position} sessions: a flushed event arrives while the stream is open`, bounded, async (t) => {
    const response = await (await site(t, { [position]: [compression()] })).browser().open((request, output) => {
      request.session.cart = 1;
      output.type('text/event-stream').write('data: 1\n\n');
      output.flush();
      return once(output, 'close');
    }, gzip);
    assert.equal(`${await once(response.pipe(createGunzip()), 'data')}`, 'data: 1\n\n');
    response.destroy();
  });
}

test('a failed request stores all of its changes or none', async (t) => {
  const { store, browser } = await site(t, { userFrom: (data) => data.name ?? data.passport?.user });
  const logins = [
    (request, user) => logIn(user)(request),
    (request, user) => store.login(request, request.session.name = user),
    (request, user) => store.devices(request.session.name = user, request),
  ];
  for (const login of logins) {
    for (const isStorable of [true, false]) {
      const [user, visitor] = [unique(), browser()];
      await visitor.visit(put('cart', 7));
      const { status } = await visitor.visit(async (request) => {
        await login(request, user);
        request.session.pending = isStorable || 'x'.repeat(4_200_000);
        throw new Error('the code could not be sent');
      });
      const { cart, pending, name, passport } = await visitor.read(contents);
      assert.deepEqual([status, cart, pending, name ?? passport?.user],
        isStorable ? [500, 7, true, user] : [500, 7, undefined, undefined]);
    }
  }
});

test('a failed change of user leaves neither user logged in', async (t) => {
  const visitor = (await site(t)).browser();
  await visitor.visit(logIn(unique()));
  await visitor.visit(async (request) => {
    await logIn(unique())(request);
    request.session.pending = 'x'.repeat(4_200_000);
  });
  assert.deepEqual(await visitor.read(contents), {});
});

test('a login can be followed by reload() or a logout in the same request', async (t) => {
  const { store, browser } = await site(t);
  for (const [step, count] of [[(request) => call(request.session, 'reload'), 1], [(r) => call(r, 'logout'), 0]]) {
    const [user, visitor] = [unique(), browser()];
    await visitor.visit(async (request) => { await logIn(user)(request); await step(request); });
    assert.deepEqual([await visitor.read((request) => request.user), (await store.devices(user)).length],
      [count ? user : undefined, count]);
  }
});

test("an id from store.login() has express-session's format", async (t) => {
  for (const [middleware, format] of [[{}, /^[\w-]{32}$/], [{ genid: () => `app-${unique()}` }, /^app-/]]) {
    const { store, browser } = await site(t, { middleware });
    const id = await browser().read((request) => store.login(request, unique()).then(() => request.sessionID));
    assert.match(id, format);
  }
});

test('the helpers accept a user object', async (t) => {
  const { store, browser } = await site(t);
  const [user, visitor] = [{ id: unique() }, browser()];
  await visitor.visit(logIn(user));
  await browser().visit((request) => store.login(request, user));
  assert.deepEqual([await store.countFailedLogin(user), await store.countFailedLogin(user.id)], [1, 2]);
  assert.equal(await visitor.read(async (request) => {
    request.user = { id: 'not what serializeUser stored' };
    return (await store.devices(request.user, request)).length;
  }), 2);
  assert.equal((await store.logoutEverywhere(user)).count, 2);
});

test('a lock is renewed until its request ends', async (t) => {
  const [client, renewals] = [await connect(t), []];
  const sendCommand = async (command) => {
    const reply = await client.sendCommand(command);
    if (command[0] === 'SESSION.EXTEND') renewals.push(reply);
    return reply;
  };
  const visitor = (await site(t, { store: newStore({ sendCommand }, { lock: true }) })).browser();
  await visitor.visit(put('cart', 7));
  const [started, stopped] = ['setInterval', 'clearInterval'].map((name) => t.mock.method(globalThis, name).mock);
  await visitor.visit(async (request) => {
    await logIn(unique())(request);
    await started.calls[0].arguments[0]();
  });
  assert.deepEqual([...new Set(renewals)], [1]);
  assert.ok(stopped.calls.some(({ arguments: [timer] }) => timer === started.calls[0].result));
});

test('the lock of a request that hangs is renewed for an hour', async (t) => {
  const visitor = (await site(t, { lock: true })).browser();
  await visitor.visit(put('cart', 7));
  const [started, stopped] = ['setInterval', 'clearInterval'].map((name) => t.mock.method(globalThis, name).mock);
  assert.equal(await visitor.read(async () => {
    const { arguments: [renew, milliseconds], result: timer } = started.calls[0];
    // On a busy machine the real timer would fire too, and use up renewals.
    timer.close();
    let elapsed = 0;
    for (; elapsed < 4_000_000 && !stopped.calls.some((each) => each.arguments[0] === timer); elapsed += milliseconds) {
      await renew();
    }
    return elapsed;
  }), 3_600_000);
});

test('a visitor who only reads keeps the session with plain session()', async (t) => {
  const client = await connect(t);
  for (const resave of [true, false]) {
    const visitor = (await site(t, { isBare: true, middleware: { resave } })).browser();
    const id = await visitor.read((request) => put('cart', 7)(request) ?? request.sessionID);
    await client.sendCommand(['SESSION.TOUCH', id, 'IDLE', '300']);
    const sent = t.mock.method(client, 'sendCommand').mock;
    const later = await site(t, { store: newStore(client), isBare: true, middleware: { resave } });
    await later.browser(visitor.cookie).visit(contents);
    assert.deepEqual(sent.calls.map((each) => each.arguments[0][0]), ['SESSION.GET', 'SESSION.TOUCH']);
    sent.restore();
  }
});

test('an unhandled error stores all changes', async (t) => {
  const visitor = (await site(t)).browser();
  const { status } = await visitor.visit((request) => {
    request.session.cart = 7;
    throw new Error('failure');
  });
  assert.deepEqual([status, await visitor.read(contents)], [500, { cart: 7 }]);
});

test('a browser that missed its login gets a new session after ten seconds', async (t) => {
  const client = await connect(t);
  for (const [age, expected] of [['(9999 ms ago)', {}], ['', {}], ['(10000 ms ago)', { state: 2 }]]) {
    const sendCommand = (command) => client.sendCommand(command).catch((error) => {
      throw new Error(error.message.replace(/\(\d+ ms ago\)$/, age));
    });
    const visitor = (await site(t, { client: { sendCommand } })).browser();
    await visitor.visit(put('cart', 7));
    await visitor.copy().visit(logIn(unique()));
    await visitor.visit(put('state', 2));
    assert.deepEqual(await visitor.read(contents), expected);
  }
});

test('a lookup finds a bound session, and a request from another address never does', async (t) => {
  const { app, store, browser } = await site(t, { bind: 'enforce' });
  const [user, visitor, headers] = [unique(), browser(), { 'x-forwarded-for': '192.0.2.1' }];
  app.set('trust proxy', 'loopback');
  await visitor.visit(logIn(user), headers);
  const id = (await visitor.visit(sessionID, headers)).value;

  // A store in front of this one, such as a cache, passes on only the data.
  const wrapper = Object.assign(new session.Store(), { get: store.get.bind(store), set: store.set.bind(store) });
  const plain = [await site(t, { isBare: true }), await site(t, { isBare: true, store: wrapper })];
  for (const other of [visitor.copy(), ...plain.map((each) => each.browser(visitor.cookie))]) {
    const { value, cookies } = await other.visit(contents);
    assert.deepEqual([value, cookies], [{}, []]);
  }
  const settings = { secret: 'test', resave: false, saveUninitialized: false };
  for (const middleware of [store.middleware(settings), session({ ...settings, store })]) {
    const upgrade = { url: '/', headers: { cookie: visitor.cookie }, ip: '192.0.2.2' };
    await promisify(middleware)(upgrade, {});
    assert.deepEqual([upgrade.session.passport, upgrade.sessionID === id], [undefined, false]);
  }
  // Some WebSocket libraries pass the id in a visitor's cookie straight to get().
  assert.equal(await call(store, 'get', id), undefined);

  await call(store, 'set', id, Object.assign(await store.lookUp(id), { cart: 7 }));
  assert.deepEqual((await visitor.visit(contents, headers)).value, { passport: { user }, cart: 7 });
  await store.logoutEverywhere(user);
  assert.equal(await store.lookUp(id), undefined);
});

test("neither Socket.IO's long poll nor a finished response holds the lock", async (t) => {
  const { store, browser } = await site(t, { lock: true });
  const [client, visitor] = [await connect(t), browser()];
  await visitor.visit(put('cart', 7));
  for (const [_query, writableEnded] of [[{ EIO: '4', transport: 'polling' }, false], [undefined, true]]) {
    const request = { url: '/', headers: { cookie: visitor.cookie }, _query };
    const response = Object.assign(new EventEmitter(), { writableEnded, getHeaderNames: () => [] });
    await promisify(store.middleware({ secret: 'test' }))(request, response);
    const [token] = await client.sendCommand(['SESSION.LOCK', request.sessionID]);
    await client.sendCommand(['SESSION.UNLOCK', request.sessionID, token]);
    assert.equal(request.session.cart, 7);
  }
});

test("a WebSocket behind a proxy has the address that the app's pages have", async (t) => {
  const { app, server, store, browser } = await site(t, { bind: 'enforce' });
  const [user, visitor, headers] = [unique(), browser(), { 'x-forwarded-for': '192.0.2.1' }];
  app.set('trust proxy', 'loopback');
  // This app shares the store, but trusts no proxy.
  const direct = await site(t, { store });
  await direct.browser().visit(contents);
  await visitor.visit(logIn(user), headers);
  for (const [listener, expected] of [[server, user], [direct.server, undefined]]) {
    const socket = { remoteAddress: '127.0.0.1', server: listener };
    const request = { url: '/', headers: { ...headers, cookie: visitor.cookie }, socket, connection: socket };
    await promisify(store.middleware({ secret: 'test' }))(request, {});
    assert.equal(request.session.passport?.user, expected);
  }
});

test('a lookup does not extend a session, and a request does', async (t) => {
  const [client, extensions] = [await connect(t), []];
  const sendCommand = async (command) => {
    if (['SESSION.GET', 'SESSION.TOUCH'].includes(command[0]) && !command.includes('NOTOUCH')) extensions.push(1);
    const reply = await client.sendCommand(command);
    // Most of the idle timeout appears to have passed.
    if (command[0] === 'SESSION.GET') reply[3] = 100_000;
    return reply;
  };
  for (const isBare of [false, true]) {
    const { store, browser } = await site(t, { isBare, store: newStore({ sendCommand }) });
    const visitor = browser();
    await visitor.visit(put('cart', 7));
    const id = await visitor.read(sessionID);
    assert.equal(extensions.splice(0).length, 1);
    assert.deepEqual([(await call(store, 'get', id)).cart, (await store.lookUp(id)).cart, extensions], [7, 7, []]);
  }
});

test("an error of the app's own Redis client reaches the error handler", async (t) => {
  const { app, browser } = await site(t);
  app.use((error, _, response, next) => (error.message.startsWith('NOMASTER') ? response.sendStatus(418) : next()));
  assert.equal((await browser().visit(() => { throw new Error('NOMASTER there is no master'); })).status, 418);
});
