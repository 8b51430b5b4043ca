<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Exception;

/** The base class of the package's runtime errors. An error reply's message starts with its error code. */
class HoldfastException extends \RuntimeException
{
    /** Returns the daemon's error code, such as `CONFLICT`, or null if the error is not a reply. */
    public function errorCode(): ?string
    {
        return preg_match('/^[A-Z]+(?= |$)/', $this->getMessage(), $match) ? $match[0] : null;
    }
}
