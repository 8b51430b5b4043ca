<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Exception;

/** A login was rejected because the user has reached the `limit` setting. */
final class SessionLimitException extends HoldfastException
{
    /** The text for the visitor, if the app does not catch the exception. The status is 409. */
    public const PUBLIC_MESSAGE = 'You are logged in on too many devices.';
}
