<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use InvalidArgumentException;

/** @internal The daemon's address. */
final class Address
{
    /** The address in the syntax of PHP's streams. It contains no credentials. */
    public string $target;
    public ?string $username = null;
    public ?string $password = null;

    public function __construct(#[\SensitiveParameter] string $url)
    {
        $path = str_starts_with($url, 'unix://') ? explode('?', substr($url, strlen('unix://')))[0] : $url;
        if (str_starts_with($path, '/')) {
            $this->target = "unix://$path";
            return;
        }
        $parts = parse_url($url) ?: [];
        $transport = ['redis' => 'tcp', 'rediss' => 'tls'][$parts['scheme'] ?? ''] ?? null;
        if ($transport === null || !isset($parts['host']) || isset($parts['query']) || isset($parts['fragment'])) {
            // The URL is not quoted, because it may contain a password.
            throw new InvalidArgumentException(
                'The Holdfast setting "url" must be an absolute socket path, unix:///path, '
                . 'redis://[:password@]host:port, rediss://[:password@]host:port, memory:// or file:///directory.'
            );
        }
        $this->target = "$transport://{$parts['host']}:" . ($parts['port'] ?? 6379);
        $this->username = ($parts['user'] ?? '') === '' ? null : rawurldecode($parts['user']);
        $this->password = isset($parts['pass']) ? rawurldecode($parts['pass']) : null;
    }

    /** @return array<string, string> The parts of the URL that have no effect, by their description. */
    public static function unusedParts(#[\SensitiveParameter] string $url): array
    {
        $unused = [];
        if (str_starts_with($url, 'unix://')) {
            preg_match_all('/[?&]([^=&]+)=?([^&]*)/', (string) strstr($url, '?'), $parameters, PREG_SET_ORDER);
            foreach ($parameters as [, $name, $value]) {
                $unused[in_array($name, ['db', 'database'], true) ? 'database' : "parameter \"$name\""] = $value;
            }
        } elseif (preg_match('~^rediss?://[^/]*/(.+)~', $url, $path)) {
            $unused[is_numeric($path[1]) ? 'database' : 'path'] = $path[1];
        }
        return $unused;
    }
}
