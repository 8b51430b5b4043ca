// SPDX-License-Identifier: Apache-2.0
// Change detection must agree with comparing the results of JSON.stringify.
'use strict';
const assert = require('node:assert/strict');
const crypto = require('node:crypto');
const path = require('node:path');
const { test } = require('node:test');

const { copy, matches } = require(path.join(path.dirname(require.resolve('holdfast-sessions')), 'lib', 'json'));

const KEYS = ['a', 'b', '1', '__proto__', 'toJSON', 'length'];
const LEAVES = [0, -0, 1, 1.5, NaN, Infinity, '', '1', 'ü\ud800', true, false, null, undefined, () => undefined,
  Symbol('s'), new Date(0), new Date(0).toJSON(), Object('1'), new Map(), Object.create(null), new Array(1),
  Buffer.from('a'), { toJSON: (key) => key }, new (class { a = 1; })()];

/** Returns a value for the seed. `detour` is the number of the one choice that another seed makes. */
function build(seed, detour) {
  let count = 0;
  const choose = (limit) => {
    count += 1;
    return crypto.createHash('md5').update(`${seed} ${count} ${count === detour}`).digest().readUInt32BE() % limit;
  };
  const value = (depth) => {
    const kind = depth > 2 ? 0 : choose(3);
    if (kind === 0) return LEAVES[choose(LEAVES.length)];
    const elements = Array.from({ length: choose(4) }, () => value(depth + 1));
    return kind === 1 ? elements : Object.fromEntries(elements.map((each) => [KEYS[choose(KEYS.length)], each]));
  };
  return { first: value(0), second: value(1) };
}

test('copies and comparisons agree with JSON', () => {
  const outcomes = new Set();
  for (let seed = 0; seed < 2000; seed += 1) {
    const stored = copy(build(seed));
    const text = JSON.stringify(build(seed));
    assert.equal(JSON.stringify(stored), text, `seed ${seed}`);
    for (let detour = 0; detour < 10; detour += 1) {
      const value = build(seed, detour);
      const isSame = JSON.stringify(value) === text;
      assert.equal(matches(value, stored), isSame, `seed ${seed}, detour ${detour}`);
      outcomes.add(isSame);
    }
  }
  assert.equal(outcomes.size, 2);
});

test('a change in place, even of the order of keys, does not reach the copy', () => {
  const value = { list: [{ a: 1, b: 2 }] };
  const stored = copy(value);
  delete value.list[0].a;
  value.list[0].a = 1;
  assert.deepEqual([matches(value, stored), JSON.stringify(stored)], [false, '{"list":[{"a":1,"b":2}]}']);
});

test('a cycle gives the error of JSON.stringify', () => {
  const value = {};
  value.self = [value, value];
  assert.throws(() => copy(value), /circular/);
});
