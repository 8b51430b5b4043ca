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

    /** Makes the response that PHP is about to send private. */
    public static function excludeCurrent(): void
    {
        header_remove(self::CDN_HEADER);
        $values = preg_filter('/^Cache-Control:/i', '', headers_list());
        if (($value = self::privateForm(implode(',', $values))) !== null) {
            header("Cache-Control: $value");
        }
    }

    /** Keeps the directives for the browser's own cache. Returns null if nothing needs to change. */
    private static function privateForm(string $cacheControl): ?string
    {
        // A quoted list of field names contains commas too.
        preg_match_all('/[^,\s](?:"[^"]*"|[^,])*/', $cacheControl, $matches);
        $directives = array_map('trim', $matches[0]);
        $kept = preg_grep('/^(public$|s-maxage\b|private=)/i', $directives, PREG_GREP_INVERT);
        $isPrivate = preg_grep('/^(private|no-store)$/i', $kept) !== [];
        return $isPrivate && $kept === $directives ? null : implode(', ', $isPrivate ? $kept : [...$kept, 'private']);
    }
}
