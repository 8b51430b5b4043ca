<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** A previous session store, for the setting `fallback`. An exception in either method fails the request. */
interface Fallback
{
    /**
     * Returns a session as the framework serialized it, or null if it is missing or has expired.
     *
     * @param string $id Comes from the visitor's cookie, and contains only letters, digits, commas and hyphens.
     */
    public function read(string $id): ?string;

    /** Deletes a session that has been adopted or revoked. It may already be gone. */
    public function delete(string $id): void;
}
