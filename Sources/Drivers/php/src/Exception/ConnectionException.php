<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Exception;

/** The daemon cannot be reached, closed the connection or did not reply in time. */
class ConnectionException extends UnavailableException
{
}
