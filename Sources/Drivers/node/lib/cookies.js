// SPDX-License-Identifier: Apache-2.0
// The session cookie's default attributes, and the cache headers of a response that has it.
'use strict';

/** @typedef {import('./visit').Visit} Visit */

const DIRECTIVE = /(?:"[^"]*"|[^,])+/g;
// With a list of fields, `private` lets a shared cache store the rest.
const SHARED = /^(public$|s-maxage|private=)/i;
// A CDN prefers these to Cache-Control.
const CDN_HEADER = /^(surrogate|(.+-)?cdn-cache)-control$/i;

/** @type {(name: string, value: unknown) => boolean} */
const allowsCDN = (name, value) => CDN_HEADER.test(name) && /max-?age|public/i.test(`${value}`);

/** @param {unknown} cacheControl */
function privateVersion(cacheControl) {
  const all = `${cacheControl ?? ''}`.match(DIRECTIVE) ?? [];
  const kept = all.map((each) => each.trim()).filter((each) => !SHARED.test(each));
  return (kept.some((each) => /^(private|no-store)$/i.test(each)) ? kept : [...kept, 'private']).join(', ');
}

/**
 * A forged header can only make the sender's own cookie stricter.
 * @param {any} request
 */
const isHTTPS = (request) => request.socket?.encrypted || request.secure
  || /^https\b/i.test(request.headers?.['x-forwarded-proto'] ?? '');

/**
 * Adds the attributes that the app has not chosen. They go into the header and not into `session.cookie`, because
 * express-session withholds a secure cookie behind a proxy that it does not trust.
 * @type {(line: string, visit: Visit) => string}
 */
function withDefaults(line, { request, options }) {
  const configured = typeof options?.cookie === 'function' ? options.cookie(request) : options?.cookie;
  const defaults = { httpOnly: 'HttpOnly', sameSite: 'SameSite=Lax', secure: isHTTPS(request) && 'Secure' };
  const missing = Object.entries(defaults).filter(([name, text]) => text && !new RegExp(`; *${name}\\b`, 'i').test(line)
    && (request.session?.cookie?.[name] ?? configured?.[name]) !== false);
  return [line, ...missing.map(([, text]) => text)].join('; ');
}

/**
 * Watches a response's headers, because express-session adds its cookie only while they are being sent.
 * @param {Visit} visit
 */
function guardCookie(visit) {
  const { request, response } = visit;
  /** @param {unknown} line */
  const isSessionCookie = (line) => `${line}`.includes(`=${encodeURIComponent(`s:${request.sessionID}.`)}`);
  for (const method of ['setHeader', 'appendHeader'].filter((name) => response[name])) {
    const original = response[method].bind(response);
    response[method] = (/** @type {string} */ name, /** @type {any} */ value) => {
      if (/^set-cookie$/i.test(name) && [value].flat().some(isSessionCookie)) {
        makePrivate(visit);
        return original(name, [value].flat().map((line) => (isSessionCookie(line) ? withDefaults(line, visit) : line)));
      }
      if (!visit.isPrivate) return original(name, value);
      if (allowsCDN(name, value)) return response;
      return original(name, /^cache-control$/i.test(name) ? privateVersion(value) : value);
    };
  }
}

/**
 * Plain `session()` does not tell a store the cookie's name, so this finds the cookie by its signed id. A browser
 * ignores a deletion that lacks `Partitioned` or the `Secure` that goes with it, which `res.clearCookie()` can omit.
 * @type {(visit: Visit, snapshot: import('./snapshot').Snapshot) => void}
 */
function deleteCookie(visit, { id, data }) {
  const { request, response } = visit;
  const { path = '/', domain, secure, sameSite, partitioned } = data.cookie ?? {};
  const attributes = [`Path=${path}`, domain && `Domain=${domain}`, `Expires=${new Date(0).toUTCString()}`,
    sameSite && `SameSite=${sameSite === true ? 'Strict' : sameSite}`, secure && 'Secure',
    partitioned && 'Partitioned'];
  for (const cookie of request.headers?.cookie?.split(';') ?? []) {
    const [, name, value] = /^\s*([\w.-]+)=(.*)/.exec(cookie) ?? [];
    if (!value?.startsWith(encodeURIComponent(`s:${id}.`))) continue;
    const line = withDefaults([`${name}=`, ...attributes.filter(Boolean)].join('; '), visit);
    response.setHeader('Set-Cookie', [response.getHeader('Set-Cookie') ?? [], line].flat());
  }
}

/**
 * Keeps the response out of shared caches, which would pass its cookies on to other visitors. `guardCookie` applies
 * that to later headers too.
 * @param {Visit} visit
 */
function makePrivate(visit) {
  const { response } = visit;
  visit.isPrivate = true;
  for (const name of response.getHeaderNames()) {
    if (allowsCDN(name, response.getHeader(name))) response.removeHeader(name);
  }
  response.setHeader('Cache-Control', privateVersion(response.getHeader('Cache-Control')));
}

module.exports = { deleteCookie, guardCookie, makePrivate };
