// SPDX-License-Identifier: Apache-2.0
// A stand-in for express-session, which Debian and PyPI do not have. It reproduces what a store can observe: which
// methods are called and when, the objects that they get, and when a cookie is sent. The headers go out before the
// save at the end of a response has finished, as with the real one.
'use strict';
const crypto = require('node:crypto');
const EventEmitter = require('node:events');

const COOKIE_NAME = 'connect.sid';

function hide(object, properties) {
  for (const [name, value] of Object.entries(properties)) {
    const isMethod = typeof value === 'function';
    Object.defineProperty(object, name, { value, configurable: isMethod, writable: isMethod });
  }
}

class Cookie {
  constructor(options = {}) {
    Object.assign(this, { path: '/', maxAge: null, httpOnly: true }, options);
    this.originalMaxAge ??= this.maxAge;
  }

  get expires() { return this._expires; }

  set expires(date) {
    this._expires = date;
    this.originalMaxAge = this.maxAge;
  }

  get maxAge() { return this.expires instanceof Date ? this.expires - Date.now() : this.expires; }

  set maxAge(milliseconds) {
    this.expires = typeof milliseconds === 'number' ? new Date(Date.now() + milliseconds) : milliseconds;
  }

  toJSON() {
    const { originalMaxAge, expires, secure, httpOnly, domain, path, sameSite, partitioned } = this;
    return { originalMaxAge, expires, secure, httpOnly, domain, path, sameSite, partitioned };
  }
}

class Session {
  constructor(request, data = {}) {
    hide(this, { req: request, id: request.sessionID });
    for (const key of Object.keys(data)) if (!(key in this)) this[key] = data[key];
  }

  touch() { this.resetMaxAge(); }

  resetMaxAge() { this.cookie.maxAge = this.cookie.originalMaxAge; }

  save(done = () => {}) { this.req.sessionStore.set(this.id, this, done); }

  regenerate(done) { this.req.sessionStore.regenerate(this.req, done); }

  destroy(done) {
    delete this.req.session;
    this.req.sessionStore.destroy(this.id, done);
  }

  reload(done) {
    this.req.sessionStore.get(this.id, (error, data) => {
      if (data) this.req.sessionStore.createSession(this.req, data);
      done(error ?? (data ? undefined : new Error('failed to load session')));
    });
  }
}

class Store extends EventEmitter {
  regenerate(request, done) {
    this.destroy(request.sessionID, (error) => {
      this.generate(request);
      done(error);
    });
  }

  load(id, done) {
    const request = { sessionID: id, sessionStore: this };
    this.get(id, (error, data) => done(error, data ? this.createSession(request, data) : undefined));
  }

  createSession(request, data) {
    const { expires, originalMaxAge } = data.cookie;
    data.cookie = new Cookie(data.cookie);
    if (typeof expires === 'string') data.cookie.expires = new Date(expires);
    data.cookie.originalMaxAge = originalMaxAge;
    request.session = new Session(request, data);
    return request.session;
  }
}

class MemoryStore extends Store {
  #texts = new Map();

  #read(id) {
    const data = JSON.parse(this.#texts.get(id) ?? 'null');
    return !data || Date.parse(data.cookie?.expires) <= Date.now() ? undefined : data;
  }

  #live() { return [...this.#texts.keys()].map((id) => [id, this.#read(id)]).filter(([, data]) => data); }

  get(id, done) { setImmediate(done, null, this.#read(id)); }

  set(id, data, done) {
    this.#texts.set(id, JSON.stringify(data));
    setImmediate(done);
  }

  touch(id, { cookie }, done) {
    const data = this.#read(id);
    if (data) this.set(id, { ...data, cookie }, done);
    else setImmediate(done);
  }

  destroy(id, done) {
    this.#texts.delete(id);
    setImmediate(done);
  }

  all(done) { setImmediate(done, null, Object.fromEntries(this.#live())); }

  length(done) { setImmediate(done, null, this.#live().length); }

  clear(done) {
    this.#texts.clear();
    setImmediate(done);
  }
}

const contents = (session) => JSON.stringify({ ...session, cookie: undefined });

function sign(id, secret) {
  return `s:${id}.${crypto.createHmac('sha256', secret).update(id).digest('base64').replace(/=+$/, '')}`;
}

function idInCookie(request, secret) {
  const value = new URLSearchParams((request.headers.cookie ?? '').replace(/; */g, '&')).get(COOKIE_NAME) ?? '';
  const id = value.slice(2, value.lastIndexOf('.'));
  return value === sign(id, secret) ? id : undefined;
}

function cookieHeader(value, { path, expires, httpOnly, sameSite, partitioned }) {
  return [`${COOKIE_NAME}=${encodeURIComponent(value)}`, `Path=${path}`, expires && `Expires=${expires.toUTCString()}`,
    httpOnly && 'HttpOnly', partitioned && 'Partitioned', sameSite && `SameSite=${sameSite}`].filter(Boolean).join('; ');
}

function session({ store, secret, cookie, resave, saveUninitialized, rolling, unset }) {
  const secrets = [secret].flat();
  store.generate = (request) => {
    request.sessionID = crypto.randomBytes(24).toString('base64url');
    request.session = new Session(request, { cookie: new Cookie(cookie) });
  };

  return (request, response, next) => {
    if (request.session) return next();
    const cookieID = secrets.map((each) => idInCookie(request, each)).find(Boolean);
    Object.assign(request, { sessionStore: store, sessionID: cookieID });
    let original = {};
    let saved;
    const isActive = () => request.session && typeof request.sessionID === 'string';
    const isNew = () => request.sessionID !== cookieID;
    const isModified = () => request.session.id !== original.id || contents(request.session) !== original.contents;
    const isSaved = () => request.session.id === original.id && contents(request.session) === saved;

    const { writeHead, end } = response;
    response.writeHead = (...args) => {
      const sendsCookie = isActive() && (isNew()
        ? saveUninitialized || isModified()
        : rolling || (request.session.cookie.expires && isModified()));
      if (sendsCookie) {
        request.session.touch();
        const header = cookieHeader(sign(request.sessionID, secrets[0]), request.session.cookie);
        response.setHeader('Set-Cookie', [response.getHeader('Set-Cookie') ?? [], header].flat());
      }
      return writeHead.apply(response, args);
    };
    response.end = (...args) => {
      response.end = () => false;
      const saves = isActive() && (isNew() && !saveUninitialized && !saved ? isModified() : !isSaved());
      const destroys = unset === 'destroy' && request.sessionID && !request.session;
      if (!saves && !destroys && (!isActive() || isNew() || !store.touch)) return end.apply(response, args);
      const done = (error) => {
        if (error) setImmediate(next, error);
        end.apply(response, args);
      };
      request.session?.touch();
      if (destroys) store.destroy(request.sessionID, done);
      else if (saves) request.session.save(done);
      else store.touch(request.sessionID, request.session, done);
      if (!response.headersSent) response.writeHead(response.statusCode);
      return true;
    };

    // Saves are tracked for the first session object and its reloads, but not after regenerate().
    function trackSaves(current) {
      const { reload, save } = current;
      hide(current, {
        save(done) {
          saved = contents(current);
          save.call(current, done);
        },
        reload: (done) => reload.call(current, (error) => {
          if (request.session !== current) trackSaves(request.session);
          done(error);
        }),
      });
    }

    function begin(error, data) {
      if (error) return next(error);
      try {
        if (data) store.createSession(request, data);
        else store.generate(request);
      } catch (failure) {
        return next(failure);
      }
      original = { id: request.session.id, contents: contents(request.session) };
      if (data && !resave) saved = original.contents;
      trackSaves(request.session);
      return next();
    }
    return cookieID ? store.get(cookieID, begin) : begin();
  };
}

module.exports = Object.assign(session, { Cookie, MemoryStore, Session, Store });
