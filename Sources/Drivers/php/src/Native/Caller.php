<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Native;

/**
 * PHP calls the same handler methods for a logout and for an id rotation. Only the call stack tells them apart.
 *
 * @internal
 */
final class Caller
{
    private const MAX_FRAMES = 16;

    public static function isFunction(string $name): bool
    {
        return in_array($name, self::frames(), true);
    }

    /** Whether PHP is running this package's callback at the end of the request, and not for a call by the app. */
    public static function isEngine(): bool
    {
        return preg_grep('/^Holdfast|^\{closure:Holdfast/', self::frames(), PREG_GREP_INVERT) === [];
    }

    /** Whether the session continues under another id. An emptied session that gets a new id is a logout. */
    public static function isRotating(): bool
    {
        $frames = self::frames();
        // Symfony's session bridge leaves its empty bags in $_SESSION.
        return in_array('session_regenerate_id', $frames, true) && !empty($_SESSION)
            && !preg_grep('/\\\\Session\\\\Session::invalidate$/', $frames);
    }

    /** @return list<string> */
    private static function frames(): array
    {
        return array_map(
            static fn (array $frame): string => (isset($frame['class']) ? "$frame[class]::" : '') . $frame['function'],
            debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, self::MAX_FRAMES)
        );
    }
}
