<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** @internal The session cookie's attributes where the app has chosen none. */
final class CookieDefaults
{
    /**
     * Returns the attributes that PHP's configuration leaves open, by their names in `session_get_cookie_params()`.
     *
     * @return array<string, string|bool>
     */
    public static function forPhp(bool $isHttps): array
    {
        $defaults = ['httponly' => true, 'samesite' => 'Lax'] + ($isHttps ? ['secure' => true] : []);
        $settings = ini_get_all('session');
        return array_filter($defaults, static function (string $attribute) use ($settings): bool {
            $name = "session.cookie_$attribute";
            ['global_value' => $global, 'local_value' => $local] = $settings[$name];
            // The php.ini files that come with PHP have empty values for the other two attributes.
            $stock = $attribute === 'secure' ? [false] : [false, ''];
            return $local === $global && !$local && in_array(get_cfg_var($name), $stock, true);
        }, ARRAY_FILTER_USE_KEY);
    }

    /** The header needs no trusted proxy, because a client that forges it only loses its own cookie. */
    public static function isForwardedHttps(?string $forwardedProto): bool
    {
        return strtolower(trim(explode(',', $forwardedProto ?? '')[0])) === 'https';
    }
}
