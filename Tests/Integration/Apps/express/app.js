// SPDX-License-Identifier: Apache-2.0
// Express with compression, static files, Passport, one-time codes and WebSockets. With APP_LEGACY=1, it is the same
// app before its switch to Holdfast.
'use strict';
const fs = require('node:fs');
const { promisify } = require('node:util');
const compression = require('compression');
const express = require('express');
const session = require('express-session');
const { HoldfastStore } = require('holdfast-sessions');
const passport = require('passport');
const { WebSocketServer } = require('ws');
const FileStore = require('./file-store');
const users = require('./users');

/** Runs a code block of the manual with the given variables, and returns one that it declares. */
function recipe(name, result, variables) {
  const code = fs.readFileSync(`${name}.recipe`, 'utf8').replace(/^import .*$/gm, '')
    .replace('/run/holdfast/holdfast.sock', process.env.APP_URL);
  return new Function(...Object.keys(variables), `${code}\nreturn ${result}`)(...Object.values(variables));
}

const route = (handler) => (request, response, next) => handler(request, response).catch(next);
const requireUser = (request, response, next) => (request.user ? next() : response.sendStatus(401));

/** Adds a Passport strategy. `verify` returns the user of a request's form, or a falsy value. */
function addStrategy(name, verify) {
  passport.use(name, {
    authenticate(request) {
      const user = verify(request);
      if (user) this.success(user);
      else this.fail();
    },
  });
}

addStrategy('password', ({ body }) => {
  const user = users.find(body.name);
  return user && users.hasPassword(user, body.password) && user;
});
addStrategy('code', ({ body, session: { pending } }) => {
  const user = pending && users.find(pending);
  return user && users.hasCode(user, body.code) && user;
});
passport.serializeUser((user, done) => done(null, user.id));
passport.deserializeUser((id, done) => done(null, users.find(id)));

const oldStore = new FileStore();
const store = recipe('store', 'store', { HoldfastStore, oldStore, promisify });
const options = { secret: 'apps', rolling: true, cookie: { maxAge: 3_600_000, sameSite: 'lax' } };
const sessions = process.env.APP_LEGACY === '1'
  ? session({ ...options, store: oldStore, resave: false, saveUninitialized: false })
  : store.middleware(options);

const app = express();
app.use(compression(), express.urlencoded({ extended: false }));
app.get('/ready', (_, response) => response.end());
app.post('/test/users', ({ body }, response) => {
  users.save(body.name, body.password);
  response.json({});
});

app.use(sessions, passport.session());
app.use('/static', (request, _, next) => {
  request.session.lastFile = request.path;
  next();
}, express.static('public'));
app.post('/login', passport.authenticate('password', { session: false }), (request, response) => {
  request.session.pending = request.user.id;
  response.redirect('/code');
});
app.post('/code', passport.authenticate('code', { successRedirect: '/me' }));
app.post('/logout', route(async (request, response) => {
  await promisify(request.logout).call(request);
  response.json({});
}));
app.get('/me', ({ user, session: { lastFile } }, response) => response.json({ user: user?.id ?? null, lastFile }));
app.get('/devices', requireUser, route(async (request, response) => {
  response.json(await store.devices(request.user, request));
}));
app.post('/logout-everywhere', requireUser, route(async (request, response) => {
  response.json(await store.logoutEverywhere(request.user));
}));
app.post('/password', requireUser, route(async (request, response) => {
  users.save(request.user.id, request.body.password);
  response.json(await store.logoutOthers(request));
}));

const server = app.listen(process.env.APP_PORT, '127.0.0.1');
const isLoggedIn = (data) => Boolean(data?.passport?.user);
recipe('sockets', 'wss', { WebSocketServer, server, sessions, store, isLoggedIn })
  .on('connection', (socket, request) => socket.send(`Hello, ${request.session.passport.user}`));
