<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Generator;
use Holdfast\RevocationEvent;

/** @internal The revocation events of a LocalBackend, as a numbered log in its state. */
final class LocalEvents
{
    private const COUNT_MAX = 1000;
    private const POLL_MICROSECONDS = 50000;

    /**
     * @param array<string, mixed> $state
     * @param array<string, ?string> $event The arguments of a RevocationEvent.
     */
    public static function append(array &$state, array $event): void
    {
        $number = self::last($state) + 1;
        $state['events'][$number] = $event;
        unset($state['events'][$number - self::COUNT_MAX]);
    }

    /** @return Generator<RevocationEvent> */
    public static function follow(State $source): Generator
    {
        for ($seen = null;; usleep(self::POLL_MICROSECONDS)) {
            $state = $source->transact(static fn (array &$state): array => $state);
            if ($seen === null || $seen > self::last($state) || $seen < self::last($state) - self::COUNT_MAX) {
                $seen = self::last($state);
                yield new RevocationEvent('missed');
            }
            while ($seen < self::last($state)) {
                yield new RevocationEvent(...$state['events'][++$seen]);
            }
        }
    }

    /** @param array<string, mixed> $state */
    private static function last(array $state): int
    {
        return array_key_last($state['events'] ?? []) ?? 0;
    }
}
