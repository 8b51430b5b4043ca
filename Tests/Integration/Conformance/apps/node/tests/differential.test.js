// SPDX-License-Identifier: Apache-2.0
// Compares the driver with the MemoryStore of the installed express-session, and with the previous release's driver.
'use strict';
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { isDeepStrictEqual } = require('node:util');
const session = require('express-session');
const { OPERATIONS, generate, run } = require('./sequences');
const { site } = require('./support');

const { APP_URL, HOLDFAST_LONG, HOLDFAST_PROJECT } = process.env;
const RELEASE = '1b633de5';
const SEED_COUNT = HOLDFAST_LONG === '1' ? 60 : 6;
const SETUPS = [{}, { isBare: true }, { rolling: true, unset: 'destroy' }];

const NOT_EXERCISED = {
  'store.length': 'it counts the sessions of concurrent tests; see namespaces.test.js',
  'store.clear': 'it ends the sessions of concurrent tests; see revocations.test.js',
  'cookie.data': 'every Set-Cookie header is built from it',
  'cookie.serialize': 'it does not involve the store',
};

const NEW_ID = '(?:login|logout|rotate|empty|generate)';

/**
 * The intended differences, by their name in the manual. Each has a sequence that shows it, and a replacement that
 * steers any other sequence around it, so that all remaining results must be equal. The replacements apply in order.
 */
const DIFFERENCES = {
  'no-listing': { example: 'store.all' },
  'empty-session': {
    example: 'session.regenerate | store.get',
    avoid: [new RegExp(`^|\\||${NEW_ID}\\S*`, 'g'), '$& mark '],
  },
  'merged-writes': { example: 'mark | store.set:1 nest', avoid: [/(store\.(set|load)|setCopy)\S*/g, '| $& | mark'] },
  'final-destroy': { example: 'mark | store.destroy nest', avoid: [/(store\.destroy|\bexpire\b)\S*/g, '| $& | mark'] },
  'replaced-id': {
    example: 'mark | session.regenerate lookUpFirstID',
    avoid: [new RegExp(`(?<=${NEW_ID}[^|]*)(lookUpFirstID|subrequest)`, 'g'), '| mark $&'],
  },
  'logout-by-removal': { example: 'login | empty mark session.save store.get', avoid: [/empty\S* mark/g, '$& | mark'] },
  'reload-after-login': {
    example: 'login nest session.reload',
    avoid: [/(?<=login[^|]*)session\.reload/g, 'session.save $&'],
  },
  'cookie-changes': {
    example: 'mark session.save cookie.maxAge',
    avoid: [/(?<=session\.save[^|]*)cookie\.\S*/g, '$& nest'],
  },
};

/** Sequences in which the previous release differs from the stock store. */
const FIXED = {
  'a lookup sees the login of its own request': 'nest | loginKeeping store.get store.set:1 store.get session.reload',
  'a copy of a regenerated session can be stored': 'mark | rotate setOwn',
  'a login that its request undoes keeps the other data': 'mark | loginKeeping empty mark',
  'a cookie that has expired ends the session': 'login | expire',
  'a session that is rebuilt from a copy can log out': 'login | store.createSession empty',
  'a concurrent change does not survive a login that discards the data': 'login:0 | store.set:1 login:1',
  'a concurrent change does not survive regenerate()': 'nest | store.set:1 session.regenerate mark',
  'a visitor can store data after a login and a logout in one request': 'mark | login logout | nest',
  'a visitor can store data after a login and destroy() in one request': 'mark | login session.destroy | nest',
};

const avoidDifferences = (sequence) => Object.values(DIFFERENCES)
  .reduce((text, { avoid }) => (avoid ? text.replace(...avoid) : text), sequence);

const siteWith = (t, { isBare, ...options }, store) => site(t,
  { store, isBare, middleware: { cookie: { maxAge: 7_200_000, sameSite: 'lax' }, ...options } });
const stockSite = (t, setup) => siteWith(t, { ...setup, isBare: true }, new session.MemoryStore());

/** The number of results before the first that differs. */
function agreement(trace, expected) {
  const index = expected.findIndex((entry, position) => !isDeepStrictEqual(entry, trace[position]));
  return index < 0 ? expected.length : index;
}

function assertAgrees(sequence, trace, expected, count = expected.length) {
  const index = agreement(trace, expected);
  const [wanted, got] = [expected, trace].map((each) => JSON.stringify(each[index]));
  assert.ok(index >= count, `${sequence}\nexpected ${wanted}\ngot ${got}`);
}

/** Returns the release's store, or undefined in a checkout without Git history. */
function releasedStore(t) {
  let input;
  try {
    input = execFileSync('git', ['archive', `${RELEASE}:Sources/Drivers/node`], { cwd: HOLDFAST_PROJECT });
  } catch {
    return undefined;
  }
  const directory = path.resolve(fs.mkdtempSync('scratch-'));
  t.after(() => fs.rmSync(directory, { recursive: true }));
  execFileSync('tar', ['-x', '-C', directory], { input });
  return new (require(directory).HoldfastStore)(APP_URL);
}

test('every public method of the stock classes is exercised or listed', () => {
  const classes = [['session', session.Session], ['cookie', session.Cookie], ['store', session.Store],
    ['store', session.MemoryStore]];
  const names = classes.flatMap(([owner, { prototype }]) => Object.getOwnPropertyNames(prototype)
    .filter((name) => name !== 'constructor').map((name) => `${owner}.${name}`));
  assert.deepEqual(names.filter((name) => !(name in OPERATIONS) && !(name in NOT_EXERCISED)), []);
  const drawn = Array.from({ length: SEED_COUNT * SETUPS.length }, (_, seed) => generate(seed)).join();
  assert.deepEqual(Object.keys(OPERATIONS).filter((name) => !drawn.includes(`${name}:`)), ['store.all']);
});

test('the manual lists exactly the intended differences, and each one occurs', async (t) => {
  const page = fs.readFileSync(`${HOLDFAST_PROJECT}/Sources/Drivers/DIFFERENCES.md`, 'utf8');
  const listed = [...page.matchAll(/^\|[^|]*\bExpress\b[^|]*\| `(.+?)` \|/gm)].map(([, name]) => name);
  assert.deepEqual(listed.sort(), Object.keys(DIFFERENCES).sort());
  const [stock, current] = [await stockSite(t, {}), await siteWith(t, {})];
  for (const [name, { example }] of Object.entries(DIFFERENCES)) {
    assert.notDeepEqual(await run(example, [current]), await run(example, [stock]), name);
  }
});

for (const [name, sequence] of Object.entries(FIXED)) {
  test(name, async (t) => {
    assertAgrees(sequence, await run(sequence, [await siteWith(t, {})]), await run(sequence, [await stockSite(t, {})]));
  });
}

for (const [index, setup] of SETUPS.entries()) {
  const sequences = Array.from({ length: SEED_COUNT }, (_, seed) => generate(seed * SETUPS.length + index));

  test(`${JSON.stringify(setup)}: seeded sequences have the stock store's results`, async (t) => {
    const [stock, current] = [await stockSite(t, setup), await siteWith(t, setup)];
    for (const sequence of sequences.map(avoidDifferences)) {
      assertAgrees(sequence, await run(sequence, [current]), await run(sequence, [stock]));
    }
  });

  test(`${JSON.stringify(setup)}: results that matched in ${RELEASE} still do, also if hosts alternate`, async (t) => {
    const store = releasedStore(t);
    if (!store) return t.skip('this checkout has no Git history');
    const [stock, current, released] = [await stockSite(t, setup), await siteWith(t, setup),
      await siteWith(t, setup, store)];
    // Without the replacements, a sequence also shows if an intended difference has grown.
    for (const sequence of sequences.map((each, number) => (number % 2 ? each : avoidDifferences(each)))) {
      const expected = await run(sequence, [stock]);
      const count = agreement(await run(sequence, [released]), expected);
      for (const sites of [[current], [released, current]]) {
        assertAgrees(sequence, await run(sequence, sites), expected, count);
      }
    }
    return store.close();
  });
}
