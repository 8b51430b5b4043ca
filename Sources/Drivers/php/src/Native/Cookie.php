<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Native;

use Holdfast\CookieDefaults;
use Holdfast\SharedCaches;

/** @internal Edits the cookie headers of PHP's response. */
final class Cookie
{
    /** Sets the attributes that the app has not chosen. The app can still change them until the session starts. */
    public static function applyDefaults(): void
    {
        $isHttps = !in_array(strtolower((string) ($_SERVER['HTTPS'] ?? '')), ['', 'off'], true)
            || CookieDefaults::isForwardedHttps($_SERVER['HTTP_X_FORWARDED_PROTO'] ?? null);
        foreach (CookieDefaults::forPhp($isHttps) as $attribute => $value) {
            ini_set("session.cookie_$attribute", (string) $value);
        }
    }

    /** Makes the response private if it sets or deletes the session cookie. See `excludeCurrent()` for limits. */
    public static function keepPrivate(): void
    {
        foreach (headers_list() as $header) {
            if (stripos($header, 'Set-Cookie: ' . ini_get('session.name') . '=') === 0) {
                SharedCaches::excludeCurrent();
                return;
            }
        }
    }

    /** Whether the response sets the session cookie to this id. */
    public static function carries(string $id): bool
    {
        return preg_grep(self::pattern($id), headers_list()) !== [];
    }

    /** Takes this id's cookie out of the response. */
    public static function withdraw(string $id): void
    {
        if (headers_sent() || !self::carries($id)) {
            return;
        }
        $others = preg_grep(self::pattern($id), preg_grep('/^Set-Cookie:/i', headers_list()), PREG_GREP_INVERT);
        header_remove('Set-Cookie');
        foreach ($others as $header) {
            header($header, false);
        }
    }

    /** Sets the session cookie. The default lifetime is `session.cookie_lifetime`. */
    public static function send(string $id, ?int $lifetime): void
    {
        self::withdraw($id);
        $lifetime ??= session_get_cookie_params()['lifetime'];
        self::set(session_name(), $id, $lifetime > 0 ? time() + $lifetime : 0);
    }

    /** Deletes a cookie that has the session cookie's path and domain. */
    public static function delete(string $name): void
    {
        self::set($name, '', 1);
    }

    private static function set(string $name, string $value, int $expires): void
    {
        if (!headers_sent() && filter_var(ini_get('session.use_cookies'), FILTER_VALIDATE_BOOL)) {
            $options = array_diff_key(session_get_cookie_params(), ['lifetime' => 0]);
            setcookie($name, $value, ['expires' => $expires] + $options);
        }
    }

    private static function pattern(string $id): string
    {
        return '/^Set-Cookie: ' . preg_quote(session_name() . '=' . urlencode($id), '/') . '(;|$)/i';
    }
}
