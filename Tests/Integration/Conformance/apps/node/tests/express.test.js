// SPDX-License-Identifier: Apache-2.0
'use strict';
const assert = require('node:assert/strict');
const { Readable } = require('node:stream');
const { test } = require('node:test');
const { promisify } = require('node:util');
const { Passport } = require('passport');
const { call, connect, newStore, site, unique, until } = require('./support');

const put = (key, value) => (request) => { request.session[key] = value; };
const who = (request) => [request.user ?? null, request.session.cart ?? null];
const logIn = (user, options = {}) => (request) => call(request, 'login', user, options);

async function rotate(request) {
  const former = request.session;
  await call(former, 'regenerate');
  Object.assign(request.session, former);
}

/** A store whose commands fail while their name is in `failing`. */
async function flakyStore(t) {
  const [client, failing] = [await connect(t), new Set()];
  const sendCommand = async (command) => {
    if (failing.has(command[0])) throw new Error('NOMASTER there is no master');
    return client.sendCommand(command);
  };
  return { failing, store: newStore({ sendCommand }, { logger: { error() {} } }) };
}

for (const isBare of [false, true]) {
  const setup = isBare ? 'session({ store })' : 'store.middleware()';

  test(`${setup}: Passport keeps the data only with keepSessionInfo`, async (t) => {
    const { store, browser } = await site(t, { isBare });
    for (const keepSessionInfo of [true, false]) {
      const [user, visitor] = [unique(), browser()];
      await visitor.visit(put('cart', 7));
      await visitor.visit(logIn(user, { keepSessionInfo }));
      assert.deepEqual(await visitor.read(who), [user, keepSessionInfo ? 7 : null]);
      assert.equal((await store.logoutEverywhere(user)).count, 1);
    }
  });

  test(`${setup}: regenerate() keeps the user of store.login(), unless the data is discarded`, async (t) => {
    const { store, browser } = await site(t, { isBare });
    const [user, visitor] = [unique(), browser()];
    await visitor.visit((request) => store.login(request, user));
    await visitor.visit(put('cart', 7));
    await visitor.visit(rotate);
    assert.deepEqual([await visitor.read(who), (await store.devices(user)).length], [[null, 7], 1]);
    const { cookies } = await visitor.visit((request) => call(request.session, 'regenerate'));
    assert.deepEqual([cookies, await visitor.read(who), await store.devices(user)], [[], [null, null], []]);
  });

  test(`${setup}: a save that fails after a streamed response has begun fails only that response`, async (t) => {
    const { store, failing } = await flakyStore(t);
    const { app, browser } = await site(t, { isBare, store });
    const [visitor, errors] = [browser(), []];
    app.use((error, request, response, next) => next(void errors.push(error.status)));
    await visitor.visit(put('cart', 7));
    let finish;
    const stream = await visitor.open((request, response) => new Promise(() => {
      response.write('first');
      finish = () => response.end(String(request.session.cart = 8));
    }));
    stream.on('error', () => {}).resume();
    failing.add('SESSION.SET');
    finish();
    await until(() => errors.length > 0);
    failing.clear();
    assert.deepEqual([errors, await visitor.read(who)], [[503], [null, 7]]);
  });

  test(`${setup}: a failed write gives 503, and stores neither the login nor the data`, async (t) => {
    const { store, failing } = await flakyStore(t);
    const [user, visitor] = [unique(), (await site(t, { isBare, store })).browser()];
    await visitor.visit(put('cart', 7));
    failing.add('SESSION.SET');
    const { status, headers } = await visitor.visit(async (request, response) => {
      await logIn(user, { keepSessionInfo: true })(request);
      request.session.cart = 8;
      response.redirect('/done');
    });
    assert.deepEqual([status, headers['retry-after'], headers.location], [503, '2', undefined]);
    assert.deepEqual(await visitor.read(who), [null, 7]);
  });
}

test('a failed rotation or login leaves the old cookie valid', async (t) => {
  const { store, failing } = await flakyStore(t);
  const [user, visitor] = [unique(), (await site(t, { store })).browser()];
  await visitor.visit(logIn(user));
  failing.add('SESSION.REGENERATE');
  for (const page of [rotate, logIn(unique(), { keepSessionInfo: true })]) {
    const { status, cookies } = await visitor.visit(page);
    assert.deepEqual([status, cookies, await visitor.read(who)], [503, [], [user, null]]);
  }
});

test('the old id is revoked if a regenerated session is never saved', async (t) => {
  const { store, browser } = await site(t);
  for (const discard of [(request) => call(request.session, 'destroy'), (request) => { request.session = null; },
    (request) => call(store, 'destroy', request.sessionID)]) {
    const [user, visitor] = [unique(), browser()];
    await visitor.visit(logIn(user));
    await visitor.visit(async (request) => { await rotate(request); await discard(request); });
    assert.deepEqual(await store.devices(user), []);
  }
});

test('a user can log in again in the request that logs them out everywhere', async (t) => {
  const { store, browser } = await site(t);
  const [user, visitor] = [unique(), browser()];
  await visitor.visit(logIn(user));
  await visitor.visit(async (request) => { await store.logoutEverywhere(user); await logIn(user)(request); });
  assert.deepEqual(await visitor.read(who), [user, null]);
});

test('logoutEverywhere() spares an id that regenerate() has not stored yet', async (t) => {
  const { store, browser } = await site(t);
  const [user, visitor] = [unique(), browser()];
  await visitor.visit(logIn(user));
  await visitor.visit(async (request) => {
    await rotate(request);
    await store.logoutEverywhere(user, request.sessionID);
  });
  assert.deepEqual(await visitor.read(who), [user, null]);
  await assert.rejects(store.logoutEverywhere('*'), TypeError);
});

test('userFrom turns an assignment into a login with a new id', async (t) => {
  const { store, browser } = await site(t, { userFrom: (data) => data.userID });
  const [user, visitor] = [unique(), browser()];
  await visitor.visit(put('cart', 7));
  const planted = visitor.copy();
  await visitor.visit(put('userID', user));
  const userID = (request) => request.session.userID;
  assert.deepEqual([await visitor.read(userID), await planted.read(userID)], [user, undefined]);
  assert.equal((await store.logoutEverywhere(user)).count, 1);
});

test('a rejected login does not store the identity under the old id', async (t) => {
  const { store, browser } = await site(t, { limit: 1, limitPolicy: 'reject' });
  const [user, visitor] = [unique(), browser()];
  await browser().visit(logIn(user));
  await visitor.visit(put('cart', 7));
  assert.equal(await visitor.read((request) => {
    request.session.name = user;
    return store.login(request, user).catch((error) => error.name);
  }), 'SessionLimitError');
  assert.deepEqual(await visitor.read(({ session }) => Object.keys(session).sort()), ['cart', 'cookie']);
});

test('a rolling cookie does not replace the cookie of a concurrent login', async (t) => {
  const visitor = (await site(t, { middleware: { rolling: true } })).browser();
  await visitor.visit(put('cart', 7));
  assert.equal((await visitor.visit(who)).cookies.length, 1);
  assert.deepEqual((await visitor.copy().visit(() => visitor.visit(logIn(unique())))).cookies, []);
});

test('a login with a superseded id gets a cookie with the configured attributes', async (t) => {
  const { store, browser } = await site(t);
  for (const page of [logIn(unique(), { keepSessionInfo: true }), (request) => store.login(request, unique())]) {
    const visitor = browser();
    await visitor.visit(put('cart', 7));
    await visitor.copy().visit(logIn(unique()));
    assert.match((await visitor.visit(page)).cookies[0], /Expires=.*SameSite=lax/i);
  }
});

test('a logout deletes the remember-me cookies, and onRevoke runs before a revocation', async (t) => {
  const counts = [];
  const onRevoke = async (user) => counts.push((await store.devices(user)).length);
  const { store, browser } = await site(t, { rememberCookies: ['remember'], onRevoke });
  const [user, visitor] = [unique(), browser()];
  for (const logOut of [(request) => call(request, 'logout'), (request) => call(request.session, 'destroy')]) {
    await visitor.visit(logIn(user));
    assert.match((await visitor.visit(logOut)).cookies.join(), /^remember=;.*1970[^,]*$/);
  }
  await visitor.visit(logIn(user));
  await store.logoutEverywhere(user);
  assert.deepEqual(counts, [1]);
});

test('reload() and update() work on a bound session', async (t) => {
  const { store, browser } = await site(t, { bind: 'enforce' });
  const [user, visitor] = [unique(), browser()];
  await visitor.visit(logIn(user));
  const increment = (request) => store.update(request, (data) => { data.cart = (data.cart ?? 0) + 1; });
  await Promise.all(Array.from({ length: 8 }, () => visitor.visit(increment)));
  assert.deepEqual(await visitor.read(async (request) => {
    await visitor.visit(increment);
    await call(request.session, 'reload');
    return who(request);
  }), [user, 9]);
});

test('a response that waits for its save is sent unchanged', async (t) => {
  const visitor = (await site(t)).browser();
  const chunks = Array.from({ length: 50 }, (_, index) => `${index}`.repeat(5000));
  const piped = await visitor.visit((request, response) => new Promise((resolve) => {
    request.session.cart = 1;
    Readable.from(chunks).on('end', resolve).pipe(response);
  }));
  assert.equal(piped.text, chunks.join(''));
  const { status, text } = await visitor.visit((request, response) => {
    request.session.cart = 2;
    response.writeHead(201).writeHead(201).end('first');
    response.status(404).send('a second, longer page');
  });
  assert.deepEqual([status, text, await visitor.read(who)], [201, 'first', [null, 2]]);
});

test('a stream whose save fails gives 503', async (t) => {
  const { store, failing } = await flakyStore(t);
  failing.add('SESSION.CREATE');
  const { status, cookies, text } = await (await site(t, { store })).browser().visit((request, response) => {
    request.session.cart = 1;
    response.write('a');
    setImmediate(() => response.end('b'));
  });
  assert.deepEqual([status, cookies, text], [503, [], 'Service Unavailable']);
});

test('migration leaves a key that it cannot decode', async (t) => {
  const [client, id] = [await connect(t), unique()];
  await client.sendCommand(['SET', `app:${id}`, 'not JSON', 'EX', '600']);
  const store = newStore(client, { migrate: { prefix: 'app:' }, logger: { error() {} } });
  assert.deepEqual([await call(store, 'get', id), await client.get(`app:${id}`)], [undefined, 'not JSON']);
});

test('migration leaves a key that is too large, and destroy() deletes one that is not adopted yet', async (t) => {
  const [client, large, revoked] = [await connect(t), unique(), unique()];
  for (const [id, cart] of [[large, 'x'.repeat(4_200_000)], [revoked, 'x']]) {
    await client.sendCommand(['SET', `app:${id}`, JSON.stringify({ cookie: {}, cart }), 'EX', '600']);
  }
  const store = newStore(client, { migrate: { prefix: 'app:' }, logger: { error() {} } });
  await call(store, 'destroy', revoked);
  assert.equal(await call(store, 'get', revoked), undefined);
  assert.deepEqual([await call(store, 'get', large), await client.exists(`app:${large}`)], [undefined, 1]);
});

test('a Passport user that serializes to a string, like an ObjectId, is indexed under that string', async (t) => {
  const { store, browser } = await site(t);
  const user = unique();
  const objectID = { id: Buffer.from(user, 'hex'), toJSON: () => user, toString: () => user };
  for (const serialized of [objectID, { _id: objectID }]) await browser().visit(logIn(serialized));
  assert.equal((await store.logoutEverywhere(objectID)).count, 2);
  assert.equal((await browser().visit(logIn({ id: { tenant: 1, number: 7 } }))).status, 200);
});

test('neither false nor an object without an id names a user', async (t) => {
  const { store, browser } = await site(t, { userFrom: (data) => 'name' in data && data.name });
  const visitor = browser();
  await visitor.visit(put('name', unique()));
  await visitor.visit(put('name', false));
  assert.deepEqual(await store.devices('false'), []);
  assert.equal((await visitor.visit(put('name', { id: 7 }))).status, 500);
  await assert.rejects(store.logoutEverywhere({ no: 7 }), TypeError);
  assert.equal(await visitor.read((request) => store.login(request, { no: 7 }).catch(({ name }) => name)), 'TypeError');
});

test('loginFailed() accepts any name from a form', async (t) => {
  const { store } = await site(t);
  const names = [undefined, '', '*', Object.create(null), unique() + '€'.repeat(300)];
  assert.deepEqual(await Promise.all(names.map((name) => store.countFailedLogin(name))), [0, 0, 0, 0, 1]);
});

test('the middleware reads the session for a WebSocket upgrade, which has no response', async (t) => {
  const { store, browser } = await site(t, { lock: true });
  const visitor = browser();
  await visitor.visit(put('cart', 7));
  const request = { url: '/', headers: { cookie: visitor.cookie } };
  await promisify(store.middleware({ secret: 'test' }))(request, {});
  assert.equal(request.session.cart, 7);
  assert.ok(await (await connect(t)).sendCommand(['SESSION.LOCK', request.sessionID]));
});

test('touch() calls set() only for a changed cookie', async (t) => {
  const { store, browser } = await site(t, { isBare: true });
  const visitor = browser();
  await visitor.visit(put('cart', 7));
  const [id, { mock }] = [await visitor.read((request) => request.sessionID), t.mock.method(store, 'set')];
  await visitor.visit(who);
  assert.equal(mock.calls.length, 0);
  const session = await call(store, 'get', id);
  session.cookie.originalMaxAge = 900_000;
  await call(store, 'touch', id, session);
  assert.deepEqual([mock.calls.length, (await call(store, 'get', id)).cookie.originalMaxAge], [1, 900_000]);
});

test('guests with a marker in place of a user id keep their carts', async (t) => {
  for (const marker of [0, '0', '', false, null, NaN]) {
    const { browser, logs } = await site(t, { url: 'memory://', limit: 1, userFrom: (data) => data.userID });
    const guests = [browser(), browser()];
    for (const guest of guests) await guest.visit(({ session }) => Object.assign(session, { userID: marker, cart: 7 }));
    for (const guest of guests) assert.deepEqual(await guest.read(who), [null, 7], `the marker ${marker}`);
    assert.equal(logs.length, `${marker}` === '0' ? 1 : 0);
  }
});

test('guestIDs replaces the default marker', async (t) => {
  for (const [guestIDs, id, count] of [[[], 0, 1], [[0], '0', 0], [['guest'], 'guest', 0]]) {
    const { store, browser, logs } = await site(t, { url: 'memory://', guestIDs, userFrom: (data) => data.userID });
    await browser().visit(put('userID', id));
    assert.deepEqual([(await store.logoutEverywhere(id)).count, logs], [count, []]);
  }
});

test('a guest with the user id 0 is adopted without a user', async (t) => {
  const [client, data] = [await connect(t), { cookie: {}, userID: 0 }];
  for (const options of [{ migrate: true }, { fallback: { since: new Date(), read: () => ({ data }) } }]) {
    const [id, { store }] = [unique(), await site(t, { userFrom: ({ userID }) => userID, ...options })];
    await client.sendCommand(['SET', `sess:${id}`, JSON.stringify(data), 'EX', '600']);
    await call(store, 'get', id);
    assert.equal((await client.sendCommand(['SESSION.GET', id]))[2], null);
  }
});

test('Passport and store.login() can log in a user whose id is 0', async (t) => {
  const userFrom = (data) => data.userID ?? data.passport?.user;
  const { store, browser } = await site(t, { url: 'memory://', userFrom });
  const visitor = browser();
  await browser().visit(logIn(0));
  await visitor.visit((request) => store.login(request, 0).then(() => put('userID', 0)(request)));
  for (const page of [put('cart', 7), rotate]) await visitor.visit(page);
  assert.equal((await store.devices(0)).length, 2);
  await visitor.visit(put('userID', undefined));
  assert.equal((await store.logoutEverywhere(0)).count, 1);
});

test("a session ends once Passport's deserializeUser no longer finds its user", async (t) => {
  const passport = new Passport();
  passport.deserializeUser((_, done) => done(null, false));
  const [user, visitor] = [unique(), (await site(t)).browser()];
  await visitor.visit(logIn(user));
  const { store, browser } = await site(t, { after: [passport.session()] });
  assert.deepEqual([await browser(visitor.cookie).read(who), await store.devices(user)], [[null, null], []]);
});

test('without a callback, the methods of connect-redis return promises', async (t) => {
  const [{ failing, store }, id, data] = [await flakyStore(t), unique(), { cookie: {}, cart: 7 }];
  await store.set(id, data);
  await store.touch(id, data);
  assert.deepEqual(await store.get(id), data);
  await assert.rejects(store.ids(), /store.ids\(\) is not supported/);
  failing.add('SESSION.DESTROY');
  // A caller that does not wait must not get an unhandled rejection.
  store.destroy(id);
  await assert.rejects(store.destroy(id), /NOMASTER/);
});
