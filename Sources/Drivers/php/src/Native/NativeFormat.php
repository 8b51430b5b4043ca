<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Native;

use Holdfast\Changes;
use Holdfast\MergingFormat;
use Holdfast\PhpSerializer;
use Holdfast\Settings;

/** @internal The format of PHP's session extension. A read instantiates no objects, because PHP decodes it again. */
final class NativeFormat implements MergingFormat
{
    /** Apps store these for visitors who are not logged in. As one user, such visitors would evict each other. */
    private const DEFAULT_GUEST_IDS = ['0', '-1'];

    /** @param bool $isOpaque Whether the app has chosen a serializer whose data cannot be checked. */
    public function __construct(
        private ?string $userKey,
        private bool $isOpaque = false,
        private ?Settings $settings = null,
    ) {
    }

    public function decode(string $data): ?array
    {
        return $this->isOpaque ? [] : PhpSerializer::decode($data, false);
    }

    /** @param ?string $owner The session's user, who may have logged in explicitly with an id such as 0. */
    public function userOf(array $values, ?string $owner = null): ?string
    {
        $user = $this->userKey === null ? null : $values[$this->userKey] ?? null;
        if ($user instanceof \__PHP_Incomplete_Class) {
            // A session from a previous store needs its user's name before PHP has decoded it.
            $user = unserialize(serialize($user));
        }
        $name = is_int($user) || is_string($user) || $user instanceof \Stringable ? (string) $user : '';
        $guests = $this->settings?->guestIds;
        $isGuest = $name !== $owner && in_array($name, $guests ?? self::DEFAULT_GUEST_IDS, true);
        if ($isGuest && $guests === null) {
            $this->settings?->logDaily(
                "the user id $name counts as a guest. Set \"guest_ids\" to [] for a real user, or else to [$name].",
                $_SERVER['DOCUMENT_ROOT'] ?? ''
            );
        }
        return $isGuest || $name === '' ? null : $name;
    }

    public function merge(string $mine, string $base, string $theirs): ?string
    {
        $decode = fn (string $data): ?array => $this->isOpaque ? null : PhpSerializer::decode($data, true);
        [$mine, $base, $theirs] = array_map($decode, [$mine, $base, $theirs]);
        if ($mine === null || $base === null || $theirs === null) {
            return null;
        }
        return PhpSerializer::encode((new Changes($base, $mine))->applyTo($theirs));
    }

    public function appChanges(string $data, string $base): ?Changes
    {
        return $this->isOpaque ? null : new Changes($this->decode($base) ?? [], $this->decode($data) ?? []);
    }

    /** Returns the keys of `$mine` that differ from `$base`, or null if there are none. */
    public function changes(string $mine, string $base): ?string
    {
        $decode = fn (string $data): array => $this->isOpaque ? [] : PhpSerializer::decode($data, true) ?? [];
        $changes = (new Changes($decode($base), $decode($mine)))->applyTo([]);
        return $changes === [] ? null : PhpSerializer::encode($changes);
    }

    public function unwrap(string $value): ?string
    {
        return $value;
    }
}
