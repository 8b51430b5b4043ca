<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Illuminate\Foundation\Http\Kernel;
use Illuminate\Session\Middleware\StartSession;

/**
 * Recognizes sub-requests by the call stack. Laravel does not mark them, and comparing request objects is not enough,
 * because a middleware may replace the request.
 *
 * @internal
 */
final class Nesting
{
    /** Returns 1 for a visitor's request, and more inside `app()->handle()`. */
    public static function depth(): int
    {
        return max(1, self::activeCalls(Kernel::class));
    }

    /** Whether the session middleware runs inside itself, as with `Route::dispatch()`, which skips the kernel. */
    public static function repeatsMiddleware(): bool
    {
        return self::activeCalls(StartSession::class) > 1;
    }

    private static function activeCalls(string $class): int
    {
        return count(array_filter(
            debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS),
            static fn (array $frame): bool => $frame['function'] === 'handle' && ($frame['class'] ?? null) === $class
        ));
    }
}
