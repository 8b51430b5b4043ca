<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** One entry of a user's device list. Times are Unix times in milliseconds. */
final class Device
{
    /**
     * @param string $handle Identifies the session for `Sessions::revoke()`. It is not a credential.
     * @param ?int $seen The last activity, accurate to a minute. Null for a key added with `SESSION.ATTACH`.
     * @param bool $current Whether this is the session of the current request.
     */
    public function __construct(
        public string $handle,
        public ?string $ip,
        public ?string $userAgent,
        public int $created,
        public ?int $seen,
        public bool $current,
    ) {
    }
}
