<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** @internal The keys that a request has set or removed. */
final class Changes
{
    /** @var array<mixed> */
    private array $set;
    /** @var array<mixed> */
    private array $removed;

    /**
     * @param array<mixed> $before
     * @param array<mixed> $after
     */
    public function __construct(array $before, array $after)
    {
        $this->removed = array_diff_key($before, $after);
        $this->set = array_filter(
            $after,
            static fn (mixed $value, int|string $key): bool => !array_key_exists($key, $before)
                || serialize($value) !== serialize($before[$key]),
            ARRAY_FILTER_USE_BOTH
        );
    }

    /**
     * @param array<mixed> $values
     * @return array<mixed>
     */
    public function applyTo(array $values): array
    {
        return array_replace(array_diff_key($values, $this->removed), $this->set);
    }

    /**
     * Whether `$mine` and `$theirs` have changed a key of `$base`, with different results.
     *
     * @param array<mixed> $mine
     * @param array<mixed> $base
     * @param array<mixed> $theirs
     */
    public static function conflict(array $mine, array $base, array $theirs): bool
    {
        return (new self($base, $mine))->conflictsWith(new self($base, $theirs));
    }

    /** Whether both have changed a key, with different results. */
    public function conflictsWith(self $other): bool
    {
        return array_intersect_key($this->removed, $other->set) || array_intersect_key($this->set, $other->removed)
            || array_intersect_key((new self($other->set, $this->set))->set, $other->set);
    }
}
