// SPDX-License-Identifier: Apache-2.0
// Seeded sequences of requests over `req.session` and `req.sessionStore`, and what an app sees of them.
'use strict';
const crypto = require('node:crypto');
const { call, unique } = require('./support');

const KEYS = ['a', 'b', 'user', 'holdfast'];
const VALUES = [0, '', false, null, undefined, 1.5, 'ü☃\ud800', [], {}, { b: { 2: [1], 1: null } }, new Date(0)];

const copy = (value) => JSON.parse(JSON.stringify(value ?? null));
const pick = (list, number) => list[number % list.length];

/** The cookie's lifetime is in hours, because express-session loses milliseconds whenever it resets it. */
function view(session) {
  if (!session) return null;
  const { cookie: { originalMaxAge, sameSite }, ...data } = copy(session);
  return { data, hours: Math.max(0, Math.round(originalMaxAge / 3_600_000)), sameSite };
}

/** Reads the request's session with a method of the store, and passes it to `write` with a change. */
const edit = (method, write) => async ({ store, request: { sessionID }, number }) => {
  const found = await call(store, method, sessionID);
  if (found) await write(store, sessionID, Object.assign(found, { job: number }));
};

/** An operation is named after the method that it exercises, if any. `number` is its random argument. */
const OPERATIONS = {
  assign({ session, number }) { session[pick(KEYS, number)] = structuredClone(pick(VALUES, number)); },
  mark({ session }) { session.mark = true; },
  nest({ session, number }) { (session.cart ??= { items: [] }).items.push({ number }); },
  remove({ session, number }) { delete session[pick([...KEYS, 'cart'], number)]; },
  empty({ session }) { for (const key of Object.keys(session)) if (key !== 'cookie') delete session[key]; },
  copy: ({ session }) => [view({ ...session }), Object.keys(structuredClone(session)).sort()],
  unset({ request }) { request.session = null; },
  async rotate({ request, session }) {
    await call(session, 'regenerate');
    Object.assign(request.session, session);
  },
  login: ({ request, users, number }) => call(request, 'login', pick(users, number)),
  loginKeeping: ({ request, users, number }) => call(request, 'login', pick(users, number), { keepSessionInfo: true }),
  logout: ({ request }) => call(request, 'logout'),
  logoutKeeping: ({ request }) => call(request, 'logout', { keepSessionInfo: true }),
  expire({ session }) { session.cookie.maxAge = -1000; },
  lookUpFirstID: async ({ store, firstID }) => view(await call(store, 'get', firstID)),
  setCopy: edit('get', (store, id, found) => call(store, 'set', id, copy(found))),
  setOwn: ({ store, session }) => call(store, 'set', session.id, { ...session }),
  subrequest: ({ visitor }) => visitor.copy().read(({ session }) => view(session).data),
  async redispatch({ request, app }) {
    const { url, next } = request;
    await new Promise((resolve) => { app.handle(Object.assign(request, { url: '/no/route' }), request.res, resolve); });
    Object.assign(request, { url, next });
  },
  'session.id': ({ request, session }) => [session.id === request.sessionID, session.id.length],
  'session.save': ({ session }) => call(session, 'save'),
  'session.reload': ({ session }) => call(session, 'reload'),
  'session.regenerate': ({ session }) => call(session, 'regenerate'),
  'session.destroy': ({ session }) => call(session, 'destroy'),
  'session.touch'({ session }) { session.touch(); },
  'session.resetMaxAge'({ session }) { session.resetMaxAge(); },
  'cookie.maxAge'({ session, number }) { session.cookie.maxAge = pick([1, 5, 48], number) * 3_600_000; },
  'cookie.expires'({ session, number }) { session.cookie.expires = number % 2 > 0 && new Date(Date.now() + 36e6); },
  'cookie.sameSite'({ session }) { session.cookie.sameSite = 'strict'; },
  'cookie.toJSON': ({ session }) => Object.keys(session.cookie.toJSON()),
  'store.get': async ({ store, session }) => view(await call(store, 'get', session.id)),
  'store.set': edit('get', (store, id, found) => call(store, 'set', id, found)),
  'store.load': edit('load', (store, id, found) => call(found, 'save')),
  'store.touch': ({ store, session }) => call(store, 'touch', session.id, session),
  'store.destroy': ({ store, session }) => call(store, 'destroy', session.id),
  'store.regenerate': ({ store, request }) => call(store, 'regenerate', request),
  'store.generate'({ store, request }) { store.generate(request); },
  'store.createSession'({ store, request, session }) { store.createSession(request, copy(session)); },
  'store.all': async ({ store }) => typeof await call(store, 'all'),
};
const DRAWN = [...Object.keys(OPERATIONS).filter((name) => name !== 'store.all'),
  'assign', 'assign', 'nest', 'nest', 'nest', 'loginKeeping', 'session.save', 'store.get'];

/** Returns a sequence as text: operations with their arguments, and a `|` between requests. */
function generate(seed) {
  const bytes = [...crypto.createHash('sha512').update(`${seed}`).digest()];
  const operation = () => `${pick(DRAWN, bytes.pop())}:${bytes.pop()}`;
  return Array.from({ length: 5 }, () => Array.from({ length: 1 + bytes.pop() % 5 }, operation).join(' ')).join(' | ');
}

/**
 * Sends a sequence's requests to the sites in turn, and then one that only reads. Each entry of the result has what the
 * app saw, and the operations that led to it: those of its request, or at the start of a request, of the previous one.
 */
async function run(sequence, sites) {
  const [trace, prefix] = [[], unique()];
  const users = [`${prefix}ann`, `${prefix}bob`];
  let [cookie, operations] = ['', []];
  const record = (seen) => trace.push({ operations, seen: JSON.parse(JSON.stringify(seen).replaceAll(prefix, '')) });
  for (const [index, text] of [...sequence.split('|'), ''].entries()) {
    const { app, store, browser } = pick(sites, index);
    const visitor = browser(cookie);
    const { status } = await visitor.visit(async (request) => {
      record({ session: view(request.session), user: request.user });
      const context = { app, store, visitor, request, users, firstID: request.sessionID };
      operations = [];
      for (const [, name, number] of text.matchAll(/([\w.]+):?(\d*)/g)) {
        const { session } = request;
        if (!session) return;
        operations = [...operations, name];
        const result = await (async () => OPERATIONS[name]({ ...context, session, number: Number(number) }))()
          .catch(({ message }) => ({ error: message }));
        record({ result: result ?? null, session: view(request.session), user: request.user });
      }
    });
    record({ status });
    ({ cookie } = visitor);
  }
  return trace;
}

module.exports = { OPERATIONS, generate, run };
