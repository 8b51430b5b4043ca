<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Closure;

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
     * Whether `$mine` and `$theirs` have both changed a key of `$base`. Equal results count too: two increments have
     * them, and only one would be stored.
     *
     * @param array<mixed> $mine
     * @param array<mixed> $base
     * @param array<mixed> $theirs
     * @param ?Closure(string, bool): bool $isRoutine Whether the framework makes the same change to this key in any
     *     request. The second argument is true for a removal.
     */
    public static function overlap(array $mine, array $base, array $theirs, ?Closure $isRoutine = null): bool
    {
        [$own, $other] = [new self($base, $mine), new self($base, $theirs)];
        foreach (array_intersect_key($own->set + $own->removed, $other->set + $other->removed) as $key => $_) {
            if ($isRoutine === null || !$isRoutine((string) $key, array_key_exists($key, $own->removed))) {
                return true;
            }
        }
        return $own->conflictsWith($other);
    }

    /** Whether both have changed a key, with different results. */
    public function conflictsWith(self $other): bool
    {
        return array_intersect_key($this->removed, $other->set) || array_intersect_key($this->set, $other->removed)
            || array_intersect_key((new self($other->set, $this->set))->set, $other->set);
    }
}
