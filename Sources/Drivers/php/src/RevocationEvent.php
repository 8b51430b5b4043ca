<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** What `Sessions::onRevocation()` passes to its callback. It never contains a session id. */
final class RevocationEvent
{
    /**
     * @param string $type `session`, `user`, `all`, or `missed` if events may have been lost.
     * @param ?string $handle For `session`: the session that has ended.
     * @param ?string $reason For `session`: `destroyed`, `killed`, `logout`, `evicted` or `regenerated`.
     * @param ?string $user For `user`: the user whose sessions have ended.
     * @param ?string $except For `user`: the handle of a session that stays valid.
     */
    public function __construct(
        public string $type,
        public ?string $handle = null,
        public ?string $reason = null,
        public ?string $user = null,
        public ?string $except = null,
    ) {
    }

    /** @internal A message that this release does not understand counts as `missed`. */
    public static function parse(string $message): self
    {
        $fields = array_filter((array) json_decode($message, true), 'is_string');
        return match (true) {
            !isset($fields['type']) => new self('missed'),
            $fields['type'] === 'session' && isset($fields['handle'])
                => new self('session', $fields['handle'], $fields['reason'] ?? null),
            $fields['type'] === 'user' && isset($fields['user'])
                => new self('user', user: $fields['user'], except: $fields['except'] ?? null),
            default => new self($fields['type'] === 'all' ? 'all' : 'missed'),
        };
    }
}
