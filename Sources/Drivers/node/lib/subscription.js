// SPDX-License-Identifier: Apache-2.0
'use strict';
const { Connection } = require('./connection');
const { errorFor } = require('./errors');

const EVENTS = '__holdfast__:revocations';
const GAPS = '__holdfast__:gap';
const RECONNECT_MILLISECONDS = 500;

/**
 * Subscribes to revocation events on a dedicated connection, and reconnects until the returned function is called.
 * @param {import('./settings').Settings} settings
 * @param {import('./channel').Channel} channel
 * @param {(message?: string) => void} receive Gets no message if events may have been missed.
 */
function subscribe(settings, channel, receive) {
  /** @type {any} The timeout of an attempt, or the pause before the next one. */
  let timer;
  /** @type {Connection | undefined} */
  let current;
  let loggedFailure = '';
  const { selector } = settings;
  // This channel carries no messages. It selects whose events the daemon passes on.
  const selection = selector ? [`__holdfast__:namespace:${selector}`] : [];

  function connect() {
    const connection = new Connection({ ...settings, protocol: 2, migrate: undefined }, { onPush, onClose });
    let isSubscribed = false;

    /** @param {any} reply */
    function onPush(reply) {
      if (current !== connection) return;
      if (!Array.isArray(reply)) {
        onClose(reply instanceof Error ? reply : new Error('the reply is not a message'));
      } else if (reply[0] === 'message') {
        receive(reply[1] === EVENTS ? reply[2] : undefined);
      } else if (reply[1] === EVENTS) {
        clearTimeout(timer);
        [isSubscribed, loggedFailure] = [true, ''];
        receive();
      }
    }

    /** @param {Error} reason */
    function onClose(reason) {
      if (current !== connection) return;
      stop();
      timer = setTimeout(connect, RECONNECT_MILLISECONDS * (0.5 + Math.random()));
      timer.unref();
      const { message } = errorFor(reason.message);
      if (isSubscribed || message === loggedFailure) return;
      loggedFailure = message;
      channel.log(`cannot subscribe to revocation events on ${connection.name}, retrying: ${message}`);
    }

    current = connection;
    timer = setTimeout(onClose, channel.timeoutMilliseconds, new Error('Holdfast did not reply in time'));
    timer.unref();
    connection.send(['SUBSCRIBE', ...selection, GAPS, EVENTS]).then(onPush, onClose);
  }

  function stop() {
    const connection = current;
    current = undefined;
    clearTimeout(timer);
    connection?.close();
  }

  connect();
  return stop;
}

module.exports = { subscribe };
