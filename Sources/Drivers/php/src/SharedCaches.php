<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Symfony\Component\HttpFoundation\Response;

/** @internal A shared cache would give one visitor's cookie or error page to other visitors. */
final class SharedCaches
{
    /** CDNs prefer this header to `Cache-Control`. */
    private const CDN_HEADER = 'CDN-Cache-Control';

    /** Makes a Laravel or Symfony response private. */
    public static function exclude(Response $response): void
    {
        $headers = $response->headers;
        $headers->remove(self::CDN_HEADER);
        if (($value = self::privateForm((string) $headers->get('Cache-Control'))) !== null) {
            $headers->set('Cache-Control', $value);
        }
    }

    /**
     * Makes the response that PHP is about to send private. For a response without a body, a header callback runs after
     * the extensions have shut down, so this must not use regular expressions or the autoloader.
     */
    public static function excludeCurrent(): void
    {
        header_remove(self::CDN_HEADER);
        $values = [];
        foreach (headers_list() as $header) {
            [$name, $value] = explode(':', $header, 2) + [1 => ''];
            if (strcasecmp($name, 'Cache-Control') === 0) {
                $values[] = $value;
            }
        }
        if (($value = self::privateForm(implode(',', $values))) !== null) {
            header("Cache-Control: $value");
        }
    }

    /** Keeps the directives for the browser's own cache. Returns null if nothing needs to change. */
    private static function privateForm(string $cacheControl): ?string
    {
        $directives = array_filter(array_map('trim', explode(',', strtolower($cacheControl))));
        if (str_contains($cacheControl, '"')) {
            // A quoted list of field names limits `private` or `no-cache` to those fields.
            return 'no-cache, private' . (in_array('no-store', $directives, true) ? ', no-store' : '');
        }
        $kept = array_filter($directives, static fn (string $directive): bool
            => !in_array(explode('=', $directive)[0], ['public', 's-maxage'], true));
        $isPrivate = array_intersect($kept, ['private', 'no-store']) !== [];
        return $isPrivate && $kept === $directives ? null : implode(', ', $isPrivate ? $kept : [...$kept, 'private']);
    }
}
