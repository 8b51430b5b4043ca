<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Exception;

/** Another request held the session's lock for too long, or changed the same key while this one had no lock. */
final class SessionBusyException extends UnavailableException
{
}
