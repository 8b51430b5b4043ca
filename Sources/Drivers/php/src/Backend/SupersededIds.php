<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Holdfast\Exception\HoldfastException;

/**
 * Limits how long a superseded id keeps requests from starting a new session. The daemon reports that an id was
 * replaced, but not when. A marker key records that in its TTL, so the hosts' clocks do not matter.
 *
 * @internal
 */
final class SupersededIds
{
    public const PROTECTION_MILLISECONDS = 10000;
    /** The daemon's default for how long it reports an id as replaced. */
    private const MARKER_MILLISECONDS = 300000;

    public function __construct(private Connection $connection)
    {
    }

    /** Starts the protection. */
    public function mark(#[\SensitiveParameter] string $id): void
    {
        try {
            $this->connection->call(['SET', self::key($id), 1, 'PX', self::MARKER_MILLISECONDS, 'NX'], [], 0);
        } catch (HoldfastException) {
            // The response must carry the new id. The next request with the old one writes the marker.
        }
    }

    /** Whether a request with this id may be concurrent with the one that replaced it. */
    public function isProtected(#[\SensitiveParameter] string $id): bool
    {
        try {
            $remaining = $this->connection->call(['PTTL', self::key($id)], [], 0);
        } catch (HoldfastException) {
            return true;
        }
        if ($remaining < 0) {
            // The marker is still on its way, or the id was replaced by a client that writes none.
            $this->mark($id);
        }
        return $remaining < 0 || self::MARKER_MILLISECONDS - $remaining < self::PROTECTION_MILLISECONDS;
    }

    private static function key(string $id): string
    {
        return 'holdfast:superseded:' . hash('sha256', $id);
    }
}
