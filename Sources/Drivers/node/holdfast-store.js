// SPDX-License-Identifier: Apache-2.0
'use strict';

/**
 * Express' sessions as Holdfast's own: a store for express-session, over a connected node-redis client.
 *
 *     const session = require('express-session');
 *     const HoldfastStore = require('./holdfast-store')(session);
 *     const store = new HoldfastStore(client);
 *     app.use(session({ store, secret, resave: false, saveUninitialized: false, cookie: { maxAge: 7200_000 } }));
 *
 *     await store.login(request, 'ann');             // when the password was right: the session gets another id
 *     request.session.destroy(next);                 // logout
 *     await store.update(request, (session) => { session.visits += 1; });   // exact beside parallel requests
 *     await store.devices('ann');                    // the user's sessions; store.end('ann', handle) ends one
 *     await store.logOutEverywhere('ann', request.sessionID);
 *
 * What parallel requests changed is put together key by key. A session that nobody uses ends after its cookie's `maxAge`,
 * or after two hours where it has none; `new HoldfastStore(client, { idleSeconds: 900 })` sets one time for all.
 */

/** A cookie as it was saved, with what is known of its session: that is not saved. */
class SavedCookie {
  constructor(fields, holdfast) { Object.assign(this, fields, { holdfast }); }

  toJSON() { return { ...this, holdfast: undefined }; }
}

module.exports = ({ Store }) => class HoldfastStore extends Store {
  static MERGES_MAX = 200;
  static ANSWER_MILLISECONDS = 25_000;

  constructor(client, { idleSeconds, days = 30 } = {}) {
    super();
    Object.assign(this, { client, idleSeconds, absoluteSeconds: days * 86_400 });
  }

  // What express-session calls. What Redis has of a session travels with its cookie's object, which is not saved.

  get(id, done) {
    this.#find(id).then((session) => done(null, session), done);
  }

  set(id, session, done = () => {}) {
    this.#write(id, session).then(() => done(null), done);
  }

  /** Reading it was its use. What is left to tell is another `maxAge`, which express-session takes for no change. */
  touch(id, session, done = () => {}) {
    if (HoldfastStore.#age(session.cookie) === session.cookie.holdfast?.age) done(null);
    else this.set(id, session, done);
  }

  destroy(id, done = () => {}) {
    this.#ask('SESSION.DESTROY', id).then(() => done(null), done);
  }

  // What the app calls.

  /** The session is the user's from here on, under another id, in one step. */
  async login(request, user) {
    const before = request.session;
    if (before.cookie.holdfast?.isOver) {
      this.generate(request); // For a cookie as the app's settings want it.
      HoldfastStore.#copy(before, request.session);
    }
    const options = ['USER', `${user}`, ...this.#times(request.session.cookie)];
    const known = request.session.cookie.holdfast;
    const answer = known && await this.#change(
      request.sessionID, request.session,
      (data) => ['SESSION.REGENERATE', request.sessionID, 'DATA', data, 'LOGIN', ...options],
    );
    const text = JSON.stringify(request.session);
    // Whoever logs in gets a session, also where the old one has ended.
    const [id] = answer ?? await this.#send(['SESSION.CREATE', text, ...options]);
    const { cookie } = request.session;
    request.sessionID = id;
    this.createSession(request, this.#read(text, answer ? known.version + 1 : 1));
    request.session.cookie = Object.assign(cookie, { holdfast: request.session.cookie.holdfast });
  }

  /** Changes the session as it is now, again where somebody else was quicker. */
  async update(request, change) {
    // What the request has changed so far is part of it.
    await this.#write(request.sessionID, request.session);
    for (let tries = 0; tries < HoldfastStore.MERGES_MAX * 10; tries += 1) {
      const session = await this.#find(request.sessionID);
      if (!session || session.cookie.holdfast.isOver) throw new Error('NOSESSION');
      const { version } = session.cookie.holdfast;
      change(session);
      const text = JSON.stringify({ ...session, cookie: request.session.cookie });
      try {
        const now = await this.#send(['SESSION.SET', request.sessionID, text, 'VERSION', `${version}`]);
        HoldfastStore.#copy(session, request.session);
        Object.assign(request.session.cookie.holdfast, { version: now, text });
        return;
      } catch (error) {
        if (!error.message.startsWith('CONFLICT')) throw error;
      }
    }
    throw new Error('CONFLICT');
  }

  /** The user's sessions: objects of handle, created, seen, ttl, ip, meta (times in ms). */
  async devices(user) {
    const rows = [];
    for (let cursor = '0', page; ;) {
      [cursor, page] = await this.#send(['SESSION.LIST', `${user}`, 'CURSOR', cursor]);
      rows.push(...page.map(([handle, created, seen, ttl, ip, meta]) => ({ handle, created, seen, ttl, ip, meta })));
      if (cursor === '0') return rows;
    }
  }

  async end(user, handle) {
    return (await this.#send(['SESSION.KILL', `${user}`, handle]))[0] === 1;
  }

  /** Ends all of them, but for one. Answers how many. */
  async logOutEverywhere(user, exceptID) {
    const kept = exceptID ? ['EXCEPT', exceptID] : [];
    return (await this.#send(['SESSION.LOGOUTALL', `${user}`, ...kept]))[0];
  }

  // Holdfast.

  /** While there is no daemon, node-redis keeps what it is given, and the page would hang for as long. */
  async #send(words) {
    let timer;
    const end = new Promise((_, reject) => {
      timer = setTimeout(() => reject(new Error('TIMEOUT no answer')), HoldfastStore.ANSWER_MILLISECONDS);
    });
    try {
      return await Promise.race([this.client.sendCommand(words), end]);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Sends a command that may be carried out twice: again where its connection was lost (a restart, a crash). */
  #ask(...words) {
    return this.#send(words).catch((error) => {
      // What Holdfast and Redis answer begins with a word in capitals.
      if (/^[A-Z]{2}/.test(error.message)) throw error;
      return this.#send(words);
    });
  }

  /** Makes a session hold what another one does, but for its cookie. */
  static #copy(from, to) {
    for (const key of Object.keys(to)) if (key !== 'cookie' && !(key in from)) delete to[key];
    for (const key of Object.keys(from)) if (key !== 'cookie') to[key] = from[key];
  }

  /** A cookie's `maxAge` in seconds; undefined where it ends with the browser. */
  static #age(cookie) {
    const maxAge = cookie?.originalMaxAge;
    return Number.isFinite(maxAge) ? Math.max(1, Math.ceil(maxAge / 1000)) : undefined;
  }

  #times(cookie) {
    const idle = Math.min(this.idleSeconds ?? HoldfastStore.#age(cookie) ?? 7200, this.absoluteSeconds);
    return ['IDLE', `${idle}`, 'ABSOLUTE', `${this.absoluteSeconds}`];
  }

  #read(text, version) {
    const session = JSON.parse(text);
    const age = HoldfastStore.#age(session.cookie);
    session.cookie = new SavedCookie(session.cookie, { version, text, age });
    // Its time has begun anew with this use.
    if (age) session.cookie.expires = new Date(Date.now() + session.cookie.originalMaxAge);
    return session;
  }

  async #find(id) {
    try {
      const [text, version] = await this.#ask('SESSION.GET', id, 'REASON');
      return this.#read(text, version);
    } catch (error) {
      if (!error.message.startsWith('NOSESSION')) throw error;
      if (!error.message.startsWith('NOSESSION regenerated')) return undefined;
      // Another request has logged in meanwhile: this one sees no session, sets no cookie and writes nothing.
      return { cookie: new SavedCookie({ expires: null, originalMaxAge: null }, { isOver: true }) };
    }
  }

  async #write(id, session) {
    const known = session.cookie.holdfast;
    const age = HoldfastStore.#age(session.cookie);
    if (known?.isOver) return;
    if (!known) {
      const text = JSON.stringify(session);
      try {
        await this.#ask('SESSION.CREATE', text, 'ID', id, ...this.#times(session.cookie));
        session.cookie.holdfast = { version: 1, text, age };
      } catch (error) {
        if (!error.message.startsWith('IDTAKEN')) throw error;
        // It is written without having been read. One that has ended stays so.
        await this.#ask('SESSION.SET', id, text).catch((refusal) => {
          if (!refusal.message.startsWith('NOSESSION')) throw refusal;
        });
      }
      return;
    }
    const version = await this.#change(id, session, (text) => ['SESSION.SET', id, text]);
    if (!version) return;
    known.version = version;
    if (age !== known.age) {
      await this.#ask('SESSION.TOUCH', id, ...this.#times(session.cookie).slice(0, 2));
      known.age = age;
    }
  }

  /** Writes over what was read; where somebody else has written since, over that. Undefined: the session has ended. */
  async #change(id, session, command) {
    const known = session.cookie.holdfast;
    let text = JSON.stringify(session);
    let merged;
    for (let tries = 0; tries < HoldfastStore.MERGES_MAX; tries += 1) {
      try {
        const answer = await this.#ask(...command(text), 'VERSION', `${known.version}`).catch((error) => {
          // The master has it: no page fails for a replica that is down.
          if (error.message.startsWith('UNREPLICATED')) return known.version + 1;
          throw error;
        });
        known.text = text;
        // What others wrote is part of this session now: the next save must not take it away.
        if (merged) HoldfastStore.#copy(merged, session);
        return answer;
      } catch (error) {
        if (error.message.startsWith('NOSESSION')) return undefined;
        if (!error.message.startsWith('CONFLICT')) throw error;
      }
      const found = await this.#find(id);
      if (!found || found.cookie.holdfast.isOver) return undefined;
      const [mine, before, theirs] = [text, known.text, found.cookie.holdfast.text].map((each) => JSON.parse(each));
      for (const key of Object.keys({ ...mine, ...before })) {
        if (JSON.stringify(mine[key]) === JSON.stringify(before[key])) continue;
        if (key in mine) theirs[key] = mine[key]; else delete theirs[key];
      }
      merged = theirs;
      text = JSON.stringify(theirs);
      Object.assign(known, { version: found.cookie.holdfast.version, text: found.cookie.holdfast.text });
    }
    throw new Error('CONFLICT: too many requests write this session at a time');
  }
};
