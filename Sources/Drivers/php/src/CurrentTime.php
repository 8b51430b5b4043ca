<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** @internal Recognizes values that only hold the current time. The daemon does the same for JSON. */
final class CurrentTime
{
    private const TOLERANCE_SECONDS = 3600;
    /** Objects can refer to each other in a cycle. */
    private const DEPTH_MAX = 8;

    /** Whether `$new` differs from `$old` only in times that are now current. Null stands for a missing value. */
    public static function isRefresh(mixed $old, mixed $new, int $depth = 0): bool
    {
        if (self::isCurrent($new)) {
            return !is_array($old);
        }
        if (is_scalar($new) || $new === null || is_scalar($old) || $depth >= self::DEPTH_MAX) {
            return $old !== null && $old === $new;
        }
        [$before, $after] = [(array) $old, (array) $new];
        if ($old === null ? array_values($after) === $after : array_keys($before) !== array_keys($after)) {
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
        // A DateTime has these properties also if its class was not instantiated.
        $date = is_object($value) ? (array) $value : [];
        if (is_string($date['date'] ?? null) && is_string($date['timezone'] ?? null)) {
            $value = "{$date['date']} {$date['timezone']}";
        }
        $isIso = is_string($value) && strlen($value) <= 64 && preg_match('/^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:/', $value);
        $times = is_numeric($value) ? [(float) $value, (float) $value / 1000] : ($isIso ? [strtotime($value)] : []);
        return (bool) array_filter($times, static fn ($time): bool => abs($time - time()) <= self::TOLERANCE_SECONDS);
    }
}
