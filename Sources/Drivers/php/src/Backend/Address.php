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
        $path = str_starts_with($url, 'unix://') ? substr($url, strlen('unix://')) : $url;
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
}
