<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Generator;
use Holdfast\Exception\HoldfastException;
use Holdfast\RevocationEvent;

/** @internal The daemon's revocation events, on a connection of their own. */
final class Subscription
{
    private const GAPS = '__holdfast__:gap';
    private const REVOCATIONS = '__holdfast__:revocations';
    /** Without a PING, a TCP connection to a lost host would look idle forever. */
    private const PING_SECONDS = 30;
    private const PAUSE_MICROSECONDS_MIN = 100000;
    private const PAUSE_MICROSECONDS_MAX = 2000000;

    /** @return Generator<RevocationEvent> Never ends, and reconnects after every error. */
    public static function events(Connection $connection): Generator
    {
        for ($pause = self::PAUSE_MICROSECONDS_MIN, $logged = null;; usleep($pause)) {
            try {
                foreach (self::listen($connection->open(), $connection->selector()) as $event) {
                    [$pause, $logged] = [self::PAUSE_MICROSECONDS_MIN, null];
                    yield $event;
                }
            } catch (HoldfastException $error) {
                if ($error->getMessage() !== $logged) {
                    $connection->log('revocation events are unavailable: ' . $logged = $error->getMessage());
                }
                $pause = min(2 * $pause, self::PAUSE_MICROSECONDS_MAX);
            }
        }
    }

    /** @return Generator<RevocationEvent> */
    private static function listen(Socket $socket, ?string $selector): Generator
    {
        $namespace = $selector === null ? [] : ["__holdfast__:namespace:$selector"];
        $reply = $socket->exchange(['SUBSCRIBE', ...$namespace, self::GAPS, self::REVOCATIONS]);
        for (;; $reply = $socket->receive(self::PING_SECONDS) ?? $socket->exchange(['PING'])) {
            if ($reply instanceof HoldfastException) {
                throw $reply;
            }
            [$kind, $channel, $message] = (array) $reply + [null, null, ''];
            if ($kind === 'message' && $channel === self::REVOCATIONS) {
                yield RevocationEvent::parse((string) $message);
            } elseif ($kind === 'message' || $kind === 'subscribe' && $channel === self::REVOCATIONS) {
                yield new RevocationEvent('missed');
            }
        }
    }
}
