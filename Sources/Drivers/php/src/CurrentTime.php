<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** @internal Recognizes values that only hold the current time. The daemon does the same for JSON. */
final class CurrentTime
{
    private const TOLERANCE_SECONDS = 3600;
    private const SECONDS_MIN = 100_000_000;
    /** Objects can refer to each other in a cycle. */
    private const DEPTH_MAX = 8;

    /** Whether `$new` differs from `$old` only in times that are now current. Null stands for a missing value. */
    public static function isRefresh(mixed $old, mixed $new, int $depth = 0): bool
    {
        if (self::isCurrent($new)) {
            return $old === null || self::times($old) !== [];
        }
        if (is_scalar($new) || $new === null || is_scalar($old) || $depth >= self::DEPTH_MAX) {
            return $old !== null && $old === $new;
        }
        [$before, $after] = [(array) $old, (array) $new];
        // Times in a list can record separate events.
        if (array_values($after) === $after) {
            return $old !== null && serialize($old) === serialize($new);
        }
        if ($old !== null && array_keys($before) !== array_keys($after)) {
            return false;
        }
        foreach ($after as $key => $value) {
            $isSame = $old !== null && serialize($before[$key]) === serialize($value);
            if (!$isSame && !self::isRefresh($before[$key] ?? null, $value, $depth + 1)) {
                return false;
            }
        }
        return true;
    }

    private static function isCurrent(mixed $value): bool
    {
        $isNear = static fn (float|int $time): bool => abs($time - time()) <= self::TOLERANCE_SECONDS;
        return (bool) array_filter(self::times($value), $isNear);
    }

    /** @return list<float|int> The Unix times that a value can mean. */
    private static function times(mixed $value): array
    {
        // A DateTime has these properties also if its class was not instantiated.
        $date = is_object($value) ? (array) $value : [];
        if (is_string($date['date'] ?? null) && is_string($date['timezone'] ?? null)) {
            $value = "{$date['date']} {$date['timezone']}";
        }
        $isIso = is_string($value) && strlen($value) <= 64 && preg_match('/^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:/', $value);
        if (is_numeric($value)) {
            return $value >= self::SECONDS_MIN ? [(float) $value, (float) $value / 1000] : [];
        }
        return $isIso ? [(int) strtotime($value)] : [];
    }
}
