// SPDX-License-Identifier: Apache-2.0
// The conformance app for Express, with Passport.
'use strict';
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');
const express = require('express');
const session = require('express-session');
const { HoldfastStore } = require('holdfast-sessions');
const passport = require('passport');
const legacyStore = require('./legacy-store');

const { env } = process;
const number = (text) => (text ? Number(text) : undefined);
const cookieOptions = { secret: 'conformance', cookie: { maxAge: 1000 * (number(env.APP_IDLE) ?? 7200) } };
const store = new HoldfastStore({
  url: env.APP_URL,
  sessionNamespace: env.APP_NAMESPACE ?? '-',
  password: env.APP_PASSWORD,
  protocol: number(env.APP_PROTOCOL),
  timeoutSeconds: number(env.APP_TIMEOUT),
  lock: env.APP_LOCK && env.APP_LOCK === '1',
  lockPaths: ['/listed'],
  lastWriteWins: ['free'],
  lockWaitSeconds: number(env.APP_LOCK_WAIT),
  limit: number(env.APP_LIMIT),
  limitPolicy: env.APP_LIMIT_POLICY,
  bind: env.APP_BIND,
  migrate: env.APP_MIGRATE === '1' && { database: 2 },
});

async function gate(name) {
  fs.writeFileSync(`${env.APP_GATES}/${name}.reached`, '');
  const deadline = Date.now() + 60_000;
  while (!fs.existsSync(`${env.APP_GATES}/${name}.open`) && Date.now() < deadline) await sleep(20);
}

const actions = {
  set: (request, key, value) => { request.session[key] = value; },
  append: (request, key, text) => { request.session[key] = (request.session[key] ?? '') + text; },
  delete: (request, key) => { delete request.session[key]; },
  login: (request, user) => promisify(request.login).call(request, user, { keepSessionInfo: true }),
  logout: (request) => promisify(request.logout).call(request),
  async rotate(request) {
    const former = request.session;
    await promisify(former.regenerate).call(former);
    Object.assign(request.session, former);
  },
  clear(request) {
    for (const key of Object.keys(request.session)) if (key !== 'cookie') delete request.session[key];
  },
  expire: (request, seconds) => { request.session.cookie.maxAge = seconds * 1000; },
  revoke: (request, handle) => store.revoke(request.user, handle),
  logoutOthers: (request) => store.logoutOthers(request),
  logoutEverywhere: (_, user) => store.logoutEverywhere(user),
  release: ({ session: current }) => promisify(current.save).call(current),
  gate: (_, name) => gate(name),
  stream(request, name) {
    request.res.write(' ');
    return gate(name);
  },
  fail() { throw new Error('the fail step'); },
};
const queries = {
  get: (request, key) => request.session[key],
  render: (request, key) => request.session[key],
  count: (request, key) => { request.session[key] = (request.session[key] ?? 0) + 1; return request.session[key]; },
  user: (request) => request.user,
  devices: (request) => store.devices(request.user, request),
  loginFailed: (request, user) => store.countFailedLogin(user, request),
};

async function run(request) {
  const results = [];
  for (const [name, ...args] of JSON.parse(request.query.steps)) {
    const result = await (queries[name] ?? actions[name])(request, ...args);
    results.push(name in queries ? result : null);
  }
  return results;
}

passport.serializeUser((user, done) => done(null, user));
passport.deserializeUser((user, done) => done(null, user));

const app = express();
app.get('/ready', (_, response) => response.end());
app.use('/unlocked', store.withoutLock());
app.use('/patient', store.withLock({ waitSeconds: 20 }));
app.use(env.APP_LEGACY === '1'
  ? session({ ...cookieOptions, resave: false, saveUninitialized: false, store: legacyStore(env.APP_URL) })
  : store.middleware(cookieOptions));
app.use(passport.session());
app.get(['/do', '/page', '/listed', '/unlocked', '/patient'], (request, response, next) => {
  run(request).then((results) => response.end(JSON.stringify(results)), next);
});
app.listen(env.APP_PORT, '127.0.0.1');
