<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Exception;

/** Another request held the session's lock for too long, changed the same key, or replaced the id. */
class SessionBusyException extends UnavailableException
{
}
