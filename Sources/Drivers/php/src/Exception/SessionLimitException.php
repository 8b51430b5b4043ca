<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Exception;

/** A login was rejected because the user has reached the `limit` setting. */
final class SessionLimitException extends HoldfastException
{
}
