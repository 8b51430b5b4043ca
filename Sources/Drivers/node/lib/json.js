// SPDX-License-Identifier: Apache-2.0
// Copies and compares values as JSON sees them, at a fraction of the cost of serializing and parsing them.
'use strict';

// Deeper values are left to JSON.stringify, which reports a cycle.
const DEPTH_MAX = 32;

/** @param {unknown} value */
const isScalar = (value) => typeof value === 'string' || Number.isFinite(value) || typeof value === 'boolean'
  || value === null;

/** @param {any} value Whether JSON serializes exactly this value's elements or properties. */
const isPlain = (value) => typeof value === 'object' && value !== null && typeof value.toJSON !== 'function'
  && (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype);

/** @type {(value: unknown, key: string | number) => any} Undefined if JSON omits the value. */
const convert = (value, key) => (value === undefined
  ? value
  : Object.values(JSON.parse(JSON.stringify({ [key]: value })))[0]);

/** @type {(value: any, key?: string | number, depth?: number) => any} Like `JSON.parse(JSON.stringify(value))`. */
function copy(value, key = '', depth = 0) {
  if (isScalar(value)) return value;
  if (!isPlain(value) || depth > DEPTH_MAX) return convert(value, key);
  if (Array.isArray(value)) {
    const elements = [];
    for (let index = 0; index < value.length; index += 1) elements.push(copy(value[index], index, depth + 1) ?? null);
    return elements;
  }
  const members = { ...value };
  for (const name of Object.keys(members)) {
    if (isScalar(members[name])) continue;
    members[name] = copy(members[name], name, depth + 1);
    if (members[name] === undefined) delete members[name];
  }
  return members;
}

/** @type {(value: any, stored: any, key?: string | number) => boolean} Whether a value has the JSON of a `copy`. */
function matches(value, stored, key = '') {
  if (value === stored) return true;
  if (isScalar(value)) return false;
  if (!isPlain(value)) return JSON.stringify(convert(value, key)) === JSON.stringify(stored);
  if (typeof stored !== 'object' || stored === null || Array.isArray(value) !== Array.isArray(stored)) return false;
  if (Array.isArray(stored)) {
    return value.length === stored.length && stored.every((element, index) => matches(value[index], element, index)
      || (element === null && matches(value[index], undefined, index)));
  }
  const names = Object.keys(stored);
  let count = 0;
  for (const name of Object.keys(value)) {
    const isNext = name === names[count];
    if (!matches(value[name], isNext ? stored[name] : undefined, name)) return false;
    if (isNext) count += 1;
  }
  return count === names.length;
}

module.exports = { copy, matches };
