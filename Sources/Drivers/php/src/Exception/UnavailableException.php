<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Exception;

/** Sessions are temporarily unavailable. The request should fail with status 503, and nobody is logged out. */
class UnavailableException extends HoldfastException
{
    public const RETRY_AFTER_SECONDS = 1;
    /** The text for the visitor. The exception's own message is for the log. */
    public const PUBLIC_MESSAGE = 'The service is temporarily unavailable. Please try again.';
}
