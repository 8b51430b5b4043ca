<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Closure;
use Holdfast\SessionLock;
use Holdfast\Settings;
use Illuminate\Routing\Route;
use InvalidArgumentException;

/**
 * The middleware `session.lock`. `session.lock:2` waits for two seconds, and `session.lock:off` skips the lock.
 *
 * The session starts before a route's own middleware runs, so this one is only a mark that the store looks for.
 */
final class LockSession
{
    public const ALIAS = 'session.lock';

    public function handle(mixed $request, Closure $next): mixed
    {
        return $next($request);
    }

    /** @internal The route's last mark wins. Without its own wait, that of `block()` applies. */
    public static function apply(Route $route, SessionLock $lock): void
    {
        [$locks, $wait] = [$lock->isEnabled, $route->locksFor() ? Settings::waitSeconds($route->waitsFor()) : null];
        $ownWait = null;
        foreach (array_filter(app('router')->gatherRouteMiddleware($route), 'is_string') as $middleware) {
            [$name, $value] = explode(':', $middleware, 2) + [1 => null];
            if ($name !== self::class) {
                continue;
            }
            [$locks, $ownWait] = [$value !== 'off', Settings::waitSeconds($value)];
            if ($locks && $value !== null && $ownWait === null) {
                throw new InvalidArgumentException('The middleware session.lock takes "off", or 0 to 3600 seconds.');
            }
        }
        $lock->choose($locks, $ownWait ?? $wait);
    }
}
