<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Closure;
use Holdfast\SessionLock;
use Holdfast\Settings;
use Illuminate\Http\Request;
use Illuminate\Routing\Route;
use InvalidArgumentException;

/**
 * The middleware `session.lock`. `session.lock:2` waits for two seconds, and `session.lock:off` takes neither the lock
 * nor a turn.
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

    /** @internal The route's last mark wins. `block()` asks for the lock too, and its wait is the default. */
    public static function apply(Request $request, SessionLock $lock): void
    {
        $route = $request->route() instanceof Route ? $request->route() : null;
        $pattern = $route === null ? null : '/' . ltrim($route->uri(), '/');
        $lock->serve($request->getMethod(), '/' . ltrim($request->decodedPath(), '/'), $pattern);
        if ($route === null) {
            return;
        }
        $locks = $lock->locks ?? ($route->locksFor() ? true : null);
        $wait = $route->locksFor() ? Settings::waitSeconds($route->waitsFor()) : null;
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
