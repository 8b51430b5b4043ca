<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Closure;
use Holdfast\Adoption;
use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionBusyException;
use Holdfast\Exception\SessionLimitException;

/** Imitates the daemon for tests and development. It has no failover and no previous Redis store. */
final class LocalBackend implements Backend
{
    private const TOMBSTONE_MILLISECONDS = 3600000;
    private const TURN_WAIT_SECONDS = 2;

    /** @var array<string, array<string, mixed>> Live sessions by the hash of their id, oldest first. */
    private array $sessions = [];
    /** @var array<string, array{string, int}> The reason and the end of each revoked id, by its hash. */
    private array $tombstones = [];
    /** @var list<array<string, ?string>> The events of the current transaction. */
    private array $events = [];

    public function __construct(private State $state)
    {
    }

    public function get(string $id, ?string $ip, bool $extends = true, bool $ignoresBinding = false): Record|string
    {
        return $this->transact(function () use ($id, $ip, $extends, $ignoresBinding): Record|string {
            $key = self::key($id);
            $session = $this->sessions[$key] ?? null;
            if ($session === null) {
                [$reason, $end] = $this->tombstones[$key] ?? [self::UNKNOWN, null];
                $age = $end === null ? 0 : self::now() - ($end - self::TOMBSTONE_MILLISECONDS);
                return $age < self::SUPERSEDED_MILLISECONDS ? $reason : self::REFUSED;
            }
            [$boundTo, $mode] = $session['bind'];
            $isMismatch = !$ignoresBinding && $boundTo !== null && $boundTo !== $ip;
            if ($isMismatch && $mode === 'ENFORCE') {
                return self::BOUND_ELSEWHERE;
            }
            if ($extends) {
                $this->sessions[$key] = ['seen' => self::now(), 'ip' => $ip ?? $session['ip']] + $session;
            }
            $ttl = intdiv(self::expiry($this->sessions[$key]) - self::now(), 1000);
            return new Record($session['data'], $session['version'], $session['user'], $isMismatch, $ttl);
        });
    }

    public function handle(string $id, ?string $ip): ?string
    {
        return $this->transact(fn (): ?string => $this->sessions[self::key($id)]['handle'] ?? null);
    }

    public function create(string $id, string $data, array $options): bool
    {
        return $this->transact(function () use ($id, $data, $options): bool {
            $key = self::key($id);
            $isAdoption = isset($options['IFNOTREVOKED']);
            $markers = $isAdoption ? ["adopted:$key", 'logout:' . ($options['USER'][0] ?? '')] : [];
            if (isset($this->sessions[$key]) || array_intersect([$key, ...$markers], array_keys($this->tombstones))) {
                return false;
            }
            if ($isAdoption) {
                $this->tombstones["adopted:$key"] = [self::REFUSED, self::now() + 1000 * Adoption::SECONDS];
            }
            $this->admit($options, null);
            $this->sessions[$key] = self::apply($options, [
                'data' => $data, 'version' => 1, 'handle' => bin2hex(random_bytes(12)), 'created' => self::now(),
                'user' => null, 'ip' => null, 'meta' => null, 'bind' => [null, null],
            ]);
            return true;
        });
    }

    public function set(
        string $id,
        string $data,
        ?int $version,
        ?string &$token = null,
        ?string $route = null,
        ?float $waitSeconds = null,
        ?string $label = null,
    ): ?int {
        return $this->transact(function () use ($id, $data, $version, $route): ?int {
            $key = self::key($id);
            if ($route !== null && ($this->tombstones[$key][0] ?? null) === self::SUPERSEDED) {
                throw new SessionBusyException('LOCKBUSY another request has given the session a new ID');
            }
            $current = $this->sessions[$key]['version'] ?? null;
            if ($current === null) {
                return null;
            }
            if ($version !== null && $version !== $current) {
                throw new HoldfastException("CONFLICT $current is the current version of the session");
            }
            $this->sessions[$key] = ['data' => $data, 'version' => $current + 1] + $this->sessions[$key];
            return $current + 1;
        });
    }

    /** Without a daemon, there are no metrics and no journal. */
    public function reportConflict(string $id, string $key, string $label): void
    {
    }

    public function regenerate(string $id, string $newId, array $options): bool
    {
        return $this->transact(function () use ($id, $newId, $options): bool {
            $key = self::key($id);
            $session = $this->sessions[$key] ?? null;
            if ($session === null) {
                return false;
            }
            $this->admit($options, $key);
            if (isset($options['DATA'])) {
                $session = ['data' => $options['DATA'][0], 'version' => $session['version'] + 1] + $session;
            }
            $this->revoke([$key], 'regenerated');
            $this->sessions[self::key($newId)] = self::apply($options, $session);
            return true;
        });
    }

    public function setTimeouts(string $id, int $idle, ?int $absolute, ?string $ip): void
    {
        $options = ['IDLE' => [$idle]] + ($absolute === null ? [] : ['ABSOLUTE' => [$absolute]]);
        $this->transact(function () use ($id, $options): void {
            if (isset($this->sessions[$key = self::key($id)])) {
                $this->sessions[$key] = self::apply($options, $this->sessions[$key]);
            }
        });
    }

    public function destroy(string $id): void
    {
        $this->transact(fn (): int => $this->revoke([self::key($id)], 'destroyed'));
    }

    public function lock(string $id, ?string $ip, float $waitSeconds, int $renewalSeconds, string $label): Record|string
    {
        // The handle outlasts a change of id, so the lock moves with its session.
        return $this->getWith($this->state->lock($this->handle($id, $ip) ?? $id, $waitSeconds)
            ?? throw new SessionBusyException('LOCKBUSY the lock is held by another request'), $id, $ip);
    }

    public function takeTurn(string $id, ?string $ip, string $route): Record|string
    {
        return $this->getWith($this->state->lock("turn $id", self::TURN_WAIT_SECONDS), $id, $ip);
    }

    public function isLockHeld(string $id, string $token): bool
    {
        return true;
    }

    public function unlock(string $id, string $token): void
    {
        $this->state->unlock($token);
    }

    public function sessionsOf(string $user): array
    {
        return $this->transact(fn (): array => array_values(array_map(fn (array $session): array => [
            'handle' => $session['handle'], 'created' => $session['created'], 'seen' => $session['seen'],
            'ttl' => self::expiry($session) - self::now(), 'ip' => $session['ip'], 'meta' => $session['meta'],
        ], $this->ownedBy($user))));
    }

    public function kill(string $user, string $handle, ?string &$state = null): bool
    {
        $state = 'confirmed';
        return $this->transact(function () use ($user, $handle): bool {
            $matches = fn (array $session): bool => $session['handle'] === $handle;
            return $this->revoke(array_keys(array_filter($this->ownedBy($user), $matches)), 'killed') > 0;
        });
    }

    public function logoutAll(string $user, ?string $exceptId, ?string &$state = null, bool $noWait = false): int
    {
        [$state, $except] = ['confirmed', $exceptId === null ? null : self::key($exceptId)];
        return $this->transact(function () use ($user, $except): int {
            $spared = $this->sessions[$except ?? '']['handle'] ?? null;
            $this->events[] = ['type' => 'user', 'user' => $user, 'except' => $spared];
            $this->tombstones["logout:$user"] = [self::REFUSED, self::now() + 1000 * Adoption::SECONDS];
            return $this->revoke(array_keys($this->ownedBy($user, $except)), 'logout');
        });
    }

    public function revocations(): iterable
    {
        return LocalEvents::follow($this->state);
    }

    public function countFailedLogin(string $user, ?string $ip): int
    {
        return $this->state->transact(static function (array &$state) use ($user): int {
            $today = gmdate('Y-m-d');
            $state['failures'] = [$today => $state['failures'][$today] ?? []];
            return $state['failures'][$today][$user] = ($state['failures'][$today][$user] ?? 0) + 1;
        });
    }

    public function readKey(int $database, string $key): ?string
    {
        return null;
    }

    public function import(int $database, string $key, array $options): bool
    {
        throw new HoldfastException('Migration needs the Holdfast daemon. Check the "url" setting.');
    }

    public function adopt(string $id, string $data, array $options): bool
    {
        return $this->create($id, $data, $options + ['IFNOTREVOKED' => []]);
    }

    private function getWith(?string $token, string $id, ?string $ip): Record|string
    {
        $record = $this->get($id, $ip);
        $record instanceof Record ? $record->token = $token : $token === null || $this->state->unlock($token);
        return $record;
    }

    /** Runs the closure on the entries that have not expired. If it throws, nothing changes. */
    private function transact(Closure $body): mixed
    {
        return $this->state->transact(function (array &$state) use ($body): mixed {
            $now = self::now();
            $this->sessions = array_filter($state['sessions'] ?? [], fn (array $each) => self::expiry($each) > $now);
            $this->tombstones = array_filter($state['tombstones'] ?? [], fn (array $each) => $each[1] > $now);
            $this->events = [];
            $result = $body();
            foreach ($this->events as $event) {
                LocalEvents::append($state, $event);
            }
            [$state['sessions'], $state['tombstones']] = [$this->sessions, $this->tombstones];
            return $result;
        });
    }

    /** @param array<string, list<string|int>> $options */
    private function admit(array $options, ?string $replacedKey): void
    {
        if (!isset($options['LIMIT'])) {
            return;
        }
        [$limit, $policy] = $options['LIMIT'];
        $others = $this->ownedBy($options['USER'][0], $replacedKey);
        uasort($others, fn (array $left, array $right): int => $left['ends'] <=> $right['ends']);
        $excess = array_slice(array_keys($others), 0, max(0, count($others) + 1 - $limit));
        if ($excess !== [] && $policy === 'REJECT') {
            throw new SessionLimitException('SESSIONLIMIT the user has reached the session limit');
        }
        $this->revoke($excess, 'evicted');
    }

    /** @return array<string, array<string, mixed>> */
    private function ownedBy(string $user, ?string $exceptKey = null): array
    {
        $matches = fn (array $session, string $key): bool => $session['user'] === $user && $key !== $exceptKey;
        return array_filter($this->sessions, $matches, ARRAY_FILTER_USE_BOTH);
    }

    /** @param list<string> $keys */
    private function revoke(array $keys, string $reason): int
    {
        $live = array_filter($keys, fn (string $key): bool => isset($this->sessions[$key]));
        foreach ($live as $key) {
            $this->events[] = ['type' => 'session', 'handle' => $this->sessions[$key]['handle'], 'reason' => $reason];
            unset($this->sessions[$key]);
            $refusal = $reason === 'regenerated' ? self::SUPERSEDED : self::REFUSED;
            $this->tombstones[$key] = [$refusal, self::now() + self::TOMBSTONE_MILLISECONDS];
        }
        return count($live);
    }

    /**
     * @param array<string, list<string|int>> $options
     * @param array<string, mixed> $session
     * @return array<string, mixed>
     */
    private static function apply(array $options, array $session): array
    {
        foreach (['USER', 'IP', 'META', 'IDLE'] as $name) {
            $session[strtolower($name)] = $options[$name][0] ?? $session[strtolower($name)];
        }
        $session['bind'] = $options['BIND'] ?? $session['bind'];
        $session['ends'] = isset($options['ABSOLUTE'])
            ? self::now() + 1000 * $options['ABSOLUTE'][0]
            : $session['ends'];
        return ['seen' => self::now()] + $session;
    }

    /** @param array<string, mixed> $session */
    private static function expiry(array $session): int
    {
        return min($session['seen'] + 1000 * $session['idle'], $session['ends']);
    }

    private static function key(string $id): string
    {
        return hash('sha256', $id);
    }

    private static function now(): int
    {
        return (int) (microtime(true) * 1000);
    }
}
