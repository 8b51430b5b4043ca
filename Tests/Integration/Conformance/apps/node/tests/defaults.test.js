// SPDX-License-Identifier: Apache-2.0
// What the store guarantees with only its required settings.
'use strict';
const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { test } = require('node:test');
const { HoldfastStore, RememberMeError } = require('holdfast-sessions');
const { call, connect, newStore, site, unique } = require('./support');

const DAY = 86_400_000;
const put = (key, value) => (request) => { request.session[key] = value; };
const who = (request) => request.user;

async function logIn({ browser }, user = unique()) {
  const visitor = browser();
  const id = await visitor.read((request) => call(request, 'login', user).then(() => request.sessionID));
  return Object.assign(visitor, { id, user });
}

/** Starts an app whose commands fail with UNREPLICATED while their name is in `failing`. */
async function unreplicatedSite(t, { middleware, ...options } = {}) {
  const [client, failing] = [await connect(t), new Set()];
  async function sendCommand(command) {
    if (failing.has(command[0])) throw new Error('UNREPLICATED by 0 replicas');
    return client.sendCommand(command);
  }
  const store = newStore({ sendCommand }, { logger: { error() {} }, ...options });
  return { failing, ...await site(t, { store, middleware }) };
}

test('a namespace is required', () => {
  for (const url of [process.env.APP_URL, 'memory://']) {
    for (const sessionNamespace of [undefined, null, '']) {
      assert.throws(() => new HoldfastStore({ url, sessionNamespace }), /sessionNamespace.*"shop".*"-"/);
    }
  }
});

test('lockPaths and lastWriteWins are validated', () => {
  for (const [name, values] of Object.entries({
    lockPaths: ['/cart', ['cart'], [''], [/cart/], true],
    lastWriteWins: ['seen', [1], [null], { seen: true }, true],
  })) {
    for (const value of values) {
      assert.throws(() => newStore('memory://', { [name]: value }), new RegExp(`TypeError.*${name} must be an array`));
    }
  }
  const logger = { error: assert.fail };
  newStore('memory://', { logger, lockPaths: [], lastWriteWins: [] });
  newStore('memory://', { logger, lockPaths: ['/', '/cart'], lastWriteWins: ['seen'] });
});

test('an unreplicated change is an outage', async (t) => {
  const pages = { 'SESSION.SET': put('a', 1), 'SESSION.TOUCH': ({ session }) => { session.cookie.maxAge = 60_000; } };
  for (const lock of [false, true]) {
    const app = await unreplicatedSite(t, { lock, lockWaitSeconds: 0 });
    for (const [name, page] of Object.entries(pages)) {
      const visitor = await logIn(app);
      app.failing.add(name);
      const { status, headers } = await visitor.visit(page);
      app.failing.clear();
      assert.deepEqual([status, headers['retry-after'], await visitor.read(who)], [503, '2', visitor.user]);
    }
  }
});

test('a logout fails if the deletion in the previous store is unreplicated', async (t) => {
  const { failing, store } = await unreplicatedSite(t, { migrate: true });
  failing.add('DEL');
  await assert.rejects(store.destroy(unique()), { status: 503 });
});

test('one of two equal increments fails if it lacks the lock', async (t) => {
  const increment = ({ session }) => { session.n = (session.n ?? 0) + 1; };
  for (const [lock, expected] of [[true, 503], [false, 200]]) {
    const store = newStore(process.env.APP_URL, { lock });
    t.after(() => store.close());
    const visitor = await logIn(await site(t, { store }));
    const unlocked = await site(t, { store, before: [store.withoutLock()] });
    const { status } = await unlocked.browser(visitor.cookie).visit(async (request) => {
      increment(request);
      await visitor.visit(increment);
    });
    assert.deepEqual([status, await visitor.read(({ session }) => session.n)], [expected, 1]);
  }
});

test('the cookie is safe unless the app has chosen', async (t) => {
  const https = { 'x-forwarded-proto': 'https' };
  for (const isBare of [false, true]) {
    for (const [cookie, headers, expected] of [
      [{}, {}, ['HttpOnly', 'SameSite=Lax']],
      [{}, https, ['HttpOnly', 'SameSite=Lax', 'Secure']],
      [{ sameSite: 'Strict' }, https, ['HttpOnly', 'SameSite=Strict', 'Secure']],
      [{ httpOnly: false, sameSite: false, secure: false }, https, []],
    ]) {
      const visitor = (await site(t, { isBare, middleware: { cookie } })).browser();
      for (const page of [put('a', 1), (request) => call(request, 'login', unique())]) {
        assert.deepEqual((await visitor.visit(page, headers)).cookies[0].split('; ').slice(2), expected);
      }
    }
  }
});

test('a response with a cookie or an error is not cacheable', async (t) => {
  const cached = { 'cache-control': 'public, max-age=5, s-maxage=60', 'cdn-cache-control': 'max-age=60' };
  const app = await unreplicatedSite(t, { rememberCookies: ['remember'] });
  for (const send of [(response) => response.set(cached), (response) => response.writeHead(200, cached)]) {
    const visitor = app.browser();
    async function cacheHeaders(page) {
      const { headers } = await visitor.visit(async (request, response) => {
        await page(request);
        send(response);
        response.end();
      });
      return Object.keys(cached).map((name) => headers[name]);
    }
    assert.deepEqual(await cacheHeaders(put('a', 1)), ['max-age=5, private', undefined]);
    assert.deepEqual(await cacheHeaders(who), Object.values(cached));
    app.failing.add('SESSION.SET');
    assert.deepEqual(await cacheHeaders(put('a', 2)), ['no-store', undefined]);
    app.failing.clear();
    assert.deepEqual(await cacheHeaders(({ session }) => call(session, 'destroy')), ['max-age=5, private', undefined]);
  }
});

const daysLeft = async ({ store }, { user }) => Math.round((await store.devices(user))[0].ttl / DAY);

async function rotate(request) {
  const former = request.session;
  await call(former, 'regenerate');
  Object.assign(request.session, former);
}

test('a session lasts as long as its cookie, unless days is set', async (t) => {
  const lasting = (days) => ({ middleware: { cookie: { maxAge: days * DAY } } });
  for (const [options, days] of [
    [lasting(399), 399], [{ idleSeconds: 399 * 86_400 }, 399], [{ ...lasting(399), days: 2 }, 2], [lasting(7300), 3650],
  ]) {
    const app = await site(t, options);
    const visitor = await logIn(app);
    assert.equal(await daysLeft(app, visitor), days);
    assert.deepEqual([(await app.store.logoutEverywhere(visitor.user)).count, await visitor.read(who)], [1, undefined]);
  }
});

test("a request's own maxAge applies", async (t) => {
  const app = await site(t);
  for (const page of [who, rotate]) {
    const visitor = await logIn(app);
    await visitor.visit(async (request) => {
      await page(request);
      request.session.cookie.maxAge = 399 * DAY;
    });
    assert.equal(await daysLeft(app, visitor), 399);
  }
});

test('a renewed cookie moves the default deadline', async (t) => {
  const client = await connect(t);
  for (const [page, { rolling, ...options }, days] of [
    [who, { rolling: true }, 10], [who, { rolling: true, isBare: true }, 10], [put('a', 1), {}, 10], [rotate, {}, 10],
    [who, {}, 1], [put('a', 1), { rolling: true, days: 30 }, 1],
  ]) {
    const app = await site(t, { ...options, middleware: { rolling, cookie: { maxAge: 10 * DAY } } });
    const visitor = await logIn(app);
    await client.sendCommand(['SESSION.TOUCH', visitor.id, 'ABSOLUTE', '86400']);
    await visitor.visit(page);
    assert.equal(await daysLeft(app, visitor), days);
  }
});

test('an app without Passport must say how it logs in', () => {
  function start(options, mount = 'store.middleware({})') {
    const script = `const { HoldfastStore, RememberMeError } = require('holdfast-sessions');
      const store = new HoldfastStore({ url: 'memory://', sessionNamespace: 'shop', ${options} }); ${mount}`;
    return spawnSync(process.execPath, ['-e', script], { encoding: 'utf8', timeout: 30_000 });
  }
  for (const mount of [undefined, "require('express-session')({ store })"]) {
    assert.match(start('', mount).stderr, /userKey to the session key.*\n?.*or to false/);
  }
  for (const options of ['userKey: false', 'userKey: "id"', 'userFrom() {}']) assert.equal(start(options).status, 0);
  assert.equal(start('', "require('passport'); store.middleware({})").status, 0);
  for (const options of [{ userKey: true }, { userKey: '' }, { userKey: 'id', userFrom() {} }]) {
    assert.throws(() => newStore('memory://', options), /userKey/);
  }
});

test('assigning the user key is a login, and so is a login by Passport', async (t) => {
  const app = await site(t, { userKey: 'userId' });
  const keys = ({ session }) => Object.keys(session).filter((key) => key !== 'cookie');
  for (const valueFor of [(id) => id, (id) => ({ id })]) {
    const [visitor, user] = [app.browser(), unique()];
    await visitor.visit(put('cart', 1));
    const earlier = visitor.copy();
    await visitor.visit(put('userId', valueFor(user)));
    assert.deepEqual([await earlier.read(keys), await visitor.read(keys)], [[], ['cart', 'userId']]);
    assert.deepEqual([(await app.store.logoutEverywhere(user)).count, await visitor.read(keys)], [1, []]);
  }
  assert.equal((await app.store.devices((await logIn(app)).user)).length, 1);
});

test('a revocation fails after ending the sessions if a remember-me cookie can undo it', async (t) => {
  const app = await site(t, { url: 'memory://', rememberCookies: ['remember'] });
  const { store } = app;
  for (const revoke of [
    (user) => store.logoutEverywhere(user),
    async (user) => store.revoke(user, (await store.devices(user))[0].handle),
    () => store.clear(),
  ]) {
    const visitor = await logIn(app);
    const error = await revoke(visitor.user).catch((each) => each);
    assert(error instanceof RememberMeError && error.message.includes('onRevoke'));
    assert.deepEqual([error.revocation.count, await visitor.read(who)], [1, undefined]);
  }
});

test('sessions say whether the app has remember-me cookies', async (t) => {
  async function flag(options) {
    const app = await site(t, options);
    const visitor = app.browser();
    const user = unique();
    await visitor.visit(put('cart', 1));
    await visitor.visit((request) => call(request, 'login', user));
    return JSON.parse((await app.store.devices(user))[0].meta)?.remember_me;
  }
  const flags = [await flag({}), await flag({ rememberCookies: ['remember'] }), await flag({ onRevoke() {} })];
  const path = '/app/node_modules/passport-remember-me/lib/index.js';
  require.cache[path] = {};
  t.after(() => delete require.cache[path]);
  assert.deepEqual([...flags, await flag({})], [undefined, true, true, true]);
});

test('passport-remember-me needs onRevoke', async (t) => {
  const path = '/app/node_modules/passport-remember-me/lib/index.js';
  require.cache[path] = {};
  t.after(() => delete require.cache[path]);
  await assert.rejects(newStore('memory://').logoutEverywhere('ann'), RememberMeError);
  assert.equal((await newStore('memory://', { onRevoke() {} }).logoutEverywhere('ann')).count, 0);
});
