// SPDX-License-Identifier: Apache-2.0
// The store for Express in Sources/Drivers, with the conformance suite's stand-in for express-session.
'use strict';
const assert = require('node:assert');

let redis;
try {
  redis = require('redis');
} catch (error) {
  console.error(`apt-get install node-redis, and NODE_PATH=/usr/share/nodejs: ${error.message.split('\n')[0]}`);
  process.exit(77);
}

const expressSession = require('../../Conformance/apps/node/express-session');
const HoldfastStore = require('../../../../Sources/Drivers/node/holdfast-store.js')(expressSession);

const SETTINGS = { sessionNamespace: '-', userKey: false };

async function connect(path, onError) {
  const client = redis.createClient({ socket: { path, connectTimeout: 2000 } });
  client.on('error', onError);
  await client.connect();
  const store = new HoldfastStore(client, SETTINGS);
  expressSession({ store, cookie: { sameSite: 'lax' } }); // Gives the store its generate method.
  const ask = (name, ...words) => new Promise((resolve, reject) => {
    store[name](...words, (error, found) => (error ? reject(error) : resolve(found)));
  });
  let made = 0;
  return {
    client,
    store,
    ask,
    // A request of a new visitor, or of one who has a session.
    async begin(sessionID) {
      const request = { sessionID: sessionID || `${process.pid}-${Date.now()}-${made += 1}`.padEnd(32, 'x') };
      const found = sessionID && await ask('get', sessionID);
      store.createSession(request, found || { cookie: { originalMaxAge: null } });
      return request;
    },
    end: (request) => ask('set', request.sessionID, request.session),
  };
}

// A restart or a crash closes the connection just as a command is written: what may be carried out twice is sent again.
async function lostConnection() {
  const answering = (...answers) => new HoldfastStore({
    sent: [],
    async sendCommand(words) {
      this.sent.push(words[0]);
      const answer = answers.shift();
      if (answer instanceof Error) throw answer;
      return answer;
    },
  }, SETTINGS);
  const lost = new Error('This socket has been ended by the other party');
  const store = answering(lost, ['{"n":1}', 1]);
  const found = await new Promise((resolve, reject) => {
    store.get('id', (error, value) => (error ? reject(error) : resolve(value)));
  });
  assert.strictEqual(found.n, 1);
  assert.deepStrictEqual(store.client.sent, ['SESSION.GET', 'SESSION.GET']);
  const uncertain = answering(new Error('UNCERTAIN it may have been carried out'), 1);
  await assert.rejects(new Promise((resolve, reject) => {
    uncertain.destroy('id', (error) => (error ? reject(error) : resolve()));
  }), /UNCERTAIN/);
  assert.deepStrictEqual(uncertain.client.sent, ['SESSION.DESTROY']);
  const milliseconds = HoldfastStore.ANSWER_MILLISECONDS;
  HoldfastStore.ANSWER_MILLISECONDS = 50;
  const silent = new HoldfastStore({ sendCommand: () => new Promise(() => {}) }, SETTINGS);
  await assert.rejects(new Promise((resolve, reject) => {
    silent.get('id', (error) => (error ? reject(error) : resolve()));
  }), /TIMEOUT/);
  HoldfastStore.ANSWER_MILLISECONDS = milliseconds;
}

async function session(path, name) {
  await lostConnection();
  const { client, store, ask, begin, end } = await connect(path, (error) => { throw error; });
  const first = await begin();
  first.session.n = 0;
  await end(first);
  const id = first.sessionID;
  await Promise.all([...Array(50).keys()].map(async (number) => {
    const request = await begin(id);
    request.session[`key${number}`] = number;
    await end(request);
  }));
  await Promise.all([...Array(50)].map(async () => store.update(await begin(id), (each) => { each.n += 1; })));
  const now = (await begin(id)).session;
  assert.deepStrictEqual([Object.keys(now).length, now.n], [52, 50], 'what parallel requests changed');

  const [twice, other] = [await begin(id), await begin(id)];
  other.session.theirs = 1;
  await end(other);
  for (const key of ['x', 'y']) {
    twice.session[key] = 1;
    await end(twice);
  }
  await store.update(twice, (each) => { delete each.x; });
  await end(twice);
  const { theirs, x, y } = (await begin(id)).session;
  assert.deepStrictEqual([theirs, x, y], [1, undefined, 1], 'saved twice beside another request');

  const raw = await ask('get', id);
  for (let n = 0; n < 3; n += 1) await ask('set', id, Object.assign(await ask('get', id), { raw: n }));
  const size = JSON.stringify({ ...raw, raw: 0 }).length;
  assert.strictEqual(JSON.stringify(await ask('get', id)).length, size, 'what is saved as it was read');

  const beside = await begin(id);
  const login = await begin(id);
  const quick = await begin(id);
  quick.session.quick = 1;
  await end(quick);
  await store.login(login, name);
  assert.strictEqual(login.session.quick, 1, 'written beside the login');
  beside.session.late = 1;
  await assert.rejects(end(beside), { code: 'LOCKBUSY', status: 503 }, 'a change under the old id');
  const late = await begin(id);
  assert.deepStrictEqual([Object.keys(late.session), late.session.cookie.expires], [['cookie'], null], 'the old id');
  login.session.last = 1;
  await end(login);
  const after = (await begin(login.sessionID)).session;
  assert.deepStrictEqual([login.sessionID !== id, after.last, after.late], [true, 1, undefined], 'after the login');
  assert.strictEqual((await store.devices(name)).length, 1, 'devices');
  assert.strictEqual((await store.logoutEverywhere(name, login.sessionID)).count, 0, 'all others');
  await store.login(late, name); // The answer to the first login was lost.
  assert.deepStrictEqual([late.sessionID !== id, (await store.devices(name)).length], [true, 2], 'a late login');
  assert.strictEqual(late.session.cookie.sameSite, 'lax', 'its cookie is as the settings want it');
  await ask('destroy', late.sessionID);
  await ask('destroy', login.sessionID);
  assert.strictEqual(await ask('get', login.sessionID), undefined, 'gone');
  await ages({ store, ask, begin, end });
  await client.quit();
}

// A session lives as long as its cookie, and express-session tells another age of one that did not change by `touch`.
async function ages({ store, ask, begin, end }) {
  const isLeft = async (id, seconds, what) => {
    const left = (await store.client.sendCommand(['SESSION.GET', id]))[3] / 1000;
    assert(left <= seconds && left > seconds * 0.8, `${what}: ${left} s of ${seconds}`);
  };
  const first = await begin();
  first.session.cookie.originalMaxAge = 600_000;
  await end(first);
  const id = first.sessionID;
  await isLeft(id, 600, 'as its cookie');
  const request = await begin(id);
  assert(request.session.cookie.expires - Date.now() > 500_000, 'its use has put off its end');
  const { version } = request.session.cookie.holdfast;
  await ask('touch', id, request.session);
  assert.strictEqual((await begin(id)).session.cookie.holdfast.version, version, 'nothing to write');
  request.session.cookie.originalMaxAge = 86_400_000;
  await ask('touch', id, request.session);
  await isLeft(id, 86_400, 'another age');
  assert.strictEqual((await begin(id)).session.cookie.originalMaxAge, 86_400_000, 'it is kept');
  await ask('destroy', id);
}

const [, path, name] = process.argv.slice(2);
console.log(`version Node ${process.versions.node}`);
session(path, name).then(
  () => process.exit(0),
  (error) => {
    console.error(`${error.name}: ${error.message.split('\n').join(' ')}`);
    process.exit(1);
  });
