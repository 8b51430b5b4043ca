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
    public function __construct(private array $before, array $after)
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

    /** @param Closure(string, bool): bool $isExempt Gets each key, and whether it was removed. */
    public function without(Closure $isExempt): self
    {
        $rest = clone $this;
        $filter = static fn (array $values, bool $isRemoval): array
            => array_filter($values, fn ($key): bool => !$isExempt("$key", $isRemoval), ARRAY_FILTER_USE_KEY);
        [$rest->set, $rest->removed] = [$filter($this->set, false), $filter($this->removed, true)];
        return $rest;
    }

    /** Whether any change does more than refresh a time. */
    public function exceedRefreshes(): bool
    {
        return $this->removed !== [] || array_filter(array_keys($this->set), fn ($key) => !$this->refreshes($key));
    }

    /**
     * Returns a key for which saving these changes would lose the other request's. Equal numbers and lists count too:
     * two increments have them.
     *
     * @param bool $hasLostLock The request relied on running alone, so any equal value counts.
     */
    public function conflict(self $other, bool $hasLostLock): ?string
    {
        foreach (array_keys(array_intersect_key($this->set + $this->removed, $other->set + $other->removed)) as $key) {
            [$mine, $theirs] = [$this->set[$key] ?? null, $other->set[$key] ?? null];
            $mayCount = $hasLostLock || !(is_string($mine) || is_bool($mine) || $mine === null || $mine === []);
            $isRefresh = $this->refreshes($key) && $other->refreshes($key) && CurrentTime::isRefresh($theirs, $mine);
            if (($mayCount || $mine !== $theirs) && !$isRefresh) {
                return (string) $key;
            }
        }
        return null;
    }

    private function refreshes(int|string $key): bool
    {
        return isset($this->set[$key]) && CurrentTime::isRefresh($this->before[$key] ?? null, $this->set[$key]);
    }
}
