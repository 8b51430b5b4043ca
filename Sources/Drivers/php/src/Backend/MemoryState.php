<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Closure;

/** The state of `memory://`, which all backends in one PHP process share. */
final class MemoryState implements State
{
    /** @var array<string, array<string, mixed>> By namespace. */
    private static array $state = [];

    public function __construct(private ?string $namespace = null)
    {
    }

    /** Forgets all sessions and failed logins. Call it between tests. */
    public static function reset(): void
    {
        self::$state = [];
    }

    public function transact(Closure $body): mixed
    {
        self::$state[$this->namespace ?? ''] ??= [];
        return $body(self::$state[$this->namespace ?? '']);
    }

    /** One process handles one request at a time, so there is nothing to wait for. */
    public function lock(string $id, float $waitSeconds): ?string
    {
        return '';
    }

    public function unlock(string $token): void
    {
    }
}
