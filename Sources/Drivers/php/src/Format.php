<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** How a framework encodes its sessions. */
interface Format
{
    /**
     * Returns the session's values, or null if the data is unreadable.
     *
     * @return ?array<mixed>
     */
    public function decode(string $data): ?array;

    /**
     * Returns the user who is logged in according to these values.
     *
     * @param array<mixed> $values
     */
    public function userOf(array $values): ?string;

    /** Returns the session data inside a value of the framework's previous Redis store, or null if there is none. */
    public function unwrap(string $value): ?string;
}
