<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\Fallback;
use Illuminate\Session\DatabaseSessionHandler;

/** Reads the sessions of Laravel's `database` driver, using `session.connection`, `.table` and `.lifetime`. */
final class DatabaseFallback implements Fallback
{
    public function read(#[\SensitiveParameter] string $id): ?string
    {
        return self::handler()->read($id) ?: null;
    }

    public function delete(#[\SensitiveParameter] string $id): void
    {
        self::handler()->destroy($id);
    }

    private static function handler(): DatabaseSessionHandler
    {
        $connection = app('db')->connection(config('session.connection'));
        return new DatabaseSessionHandler($connection, config('session.table', 'sessions'), config('session.lifetime'));
    }
}
