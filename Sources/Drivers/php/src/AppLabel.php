<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Holdfast\Backend\Address;

/** @internal Marks an app's sessions, so that they can be told apart from other apps' in the unnamed namespace. */
final class AppLabel
{
    /** @var non-empty-list<string> The current label, followed by those of previous secrets. */
    private array $labels = [];

    /** @param list<?string> $secrets The current secret first. Without any, the cookie and database name the app. */
    public function __construct(
        private string $framework,
        #[\SensitiveParameter] array $secrets,
        string $cookie,
        #[\SensitiveParameter] string $url,
    ) {
        foreach (array_filter($secrets) ?: ["$cookie:" . (Address::unusedParts($url)['database'] ?? 0)] as $key) {
            $this->labels[] = "$framework:" . substr(hash_hmac('sha256', 'holdfast app label', $key), 0, 8);
        }
    }

    public function current(): string
    {
        return $this->labels[0];
    }

    /** @return non-empty-list<string> */
    public function all(): array
    {
        return $this->labels;
    }

    /** @return list<string> All of the app's labels, if its framework has automatic revocations. */
    public function ofAutomaticRevocations(): array
    {
        return $this->framework === 'laravel' ? $this->labels : [];
    }

    /** Whether a session's `META` names another app. Sessions of earlier releases name none. */
    public function isForeign(?string $meta): bool
    {
        $label = json_decode($meta ?? '', true)['app'] ?? null;
        return is_string($label) && !in_array($label, $this->labels, true);
    }
}
