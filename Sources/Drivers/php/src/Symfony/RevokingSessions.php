<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

/** Dispatched before a user's sessions are revoked. A listener should invalidate the user's remember-me cookies. */
final class RevokingSessions
{
    /** @param string $user The user identifier. */
    public function __construct(public string $user)
    {
    }
}
