<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

/** A stored session. */
final class Record
{
    /**
     * @param bool $isMismatch Whether the session has a reporting IP binding that the address does not match.
     * @param ?string $token The lock or turn that was taken with the read.
     * @param bool $isFormer Whether the data is from before a wait, during which another request changed the id.
     */
    public function __construct(
        public string $data,
        public int $version,
        public ?string $user,
        public bool $isMismatch = false,
        public ?int $ttlSeconds = null,
        public ?string $token = null,
        public bool $isFormer = false,
    ) {
    }
}
