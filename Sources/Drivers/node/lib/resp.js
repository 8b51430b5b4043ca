// SPDX-License-Identifier: Apache-2.0
'use strict';

const DEPTH_MAX = 8;

/** @param {string[]} command */
function encode(command) {
  return `*${command.length}\r\n${command.map((each) => `$${Buffer.byteLength(each)}\r\n${each}\r\n`).join('')}`;
}

/**
 * Decodes one RESP2 or RESP3 reply. An error reply becomes an Error, and a map becomes a flat list of names and values.
 * @param {Buffer} buffer
 * @returns {{ value: unknown, end: number } | undefined} Undefined if the reply is incomplete.
 * @throws If the bytes are not RESP.
 */
function decode(buffer, start = 0, depth = 0) {
  const lineEnd = buffer.indexOf('\r\n', start);
  if (lineEnd < 0) return undefined;
  const type = String.fromCharCode(buffer[start]);
  const line = buffer.toString('utf8', start + 1, lineEnd);
  let end = lineEnd + 2;
  if (type === '+') return { value: line, end };
  if (type === '-') return { value: new Error(line), end };
  if (type === '_') return { value: null, end };
  if (!':$*%'.includes(type) || !/^-?\d+$/.test(line) || depth > DEPTH_MAX) throw new Error('the reply is not RESP');
  const number = Number(line);
  if (type === ':') return { value: number, end };
  if (number < 0) return { value: null, end };
  if (type === '$') {
    if (buffer.length < end + number + 2) return undefined;
    return { value: buffer.toString('utf8', end, end + number), end: end + number + 2 };
  }
  const value = [];
  while (value.length < (type === '%' ? 2 * number : number)) {
    const element = decode(buffer, end, depth + 1);
    if (!element) return undefined;
    value.push(element.value);
    end = element.end;
  }
  return { value, end };
}

module.exports = { decode, encode };
