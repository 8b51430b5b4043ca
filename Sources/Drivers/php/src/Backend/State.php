<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Closure;

/** @internal Holds the data and the locks of a LocalBackend. */
interface State
{
    /** Calls the closure with a reference to the state's array, excluding other writers, and returns its result. */
    public function transact(Closure $body): mixed;

    /** Returns a token, or null if the lock is still held after the wait. */
    public function lock(string $id, float $waitSeconds): ?string;

    public function unlock(string $token): void;
}
