<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Http;

use Holdfast\Exception\UnavailableException;

/** @internal Makes an exception of this package an HTTP exception with status 503. */
trait ServiceUnavailable
{
    public function getStatusCode(): int
    {
        return 503;
    }

    /** @return array<string, int> */
    public function getHeaders(): array
    {
        return ['Retry-After' => UnavailableException::RETRY_AFTER_SECONDS];
    }

    /** Keeps Laravel from logging a stack trace for every request of an outage. */
    public function report(): void
    {
    }
}
