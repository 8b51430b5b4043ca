// SPDX-License-Identifier: Apache-2.0
// What the store guarantees with only its required settings.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { HoldfastStore } = require('holdfast-sessions');

test('a namespace is required', () => {
  for (const url of [process.env.APP_URL, 'memory://']) {
    for (const sessionNamespace of [undefined, null, '']) {
      assert.throws(() => new HoldfastStore({ url, sessionNamespace }), /sessionNamespace.*"shop".*"-"/);
    }
  }
});
