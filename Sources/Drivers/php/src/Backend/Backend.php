<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionBusyException;
use Holdfast\RevocationEvent;

/**
 * Where sessions are stored. The methods correspond to the `SESSION.*` commands.
 *
 * `$options` maps a command's option names to their arguments, such as `['USER' => ['ann'], 'LOGIN' => []]`.
 *
 * @internal Apps select a backend with the `url` setting. The methods change with the daemon's commands.
 */
interface Backend
{
    /** No session has this id, and a previous store may have it. */
    public const UNKNOWN = 'unknown';
    /** Another request has just given the session a new id. */
    public const SUPERSEDED = 'superseded';
    /** The session was revoked, or got a new id some time ago. */
    public const REFUSED = 'refused';
    /** The session is live, but bound to another address. */
    public const BOUND_ELSEWHERE = 'bound elsewhere';
    /** How long a replaced id counts as `SUPERSEDED`. */
    public const SUPERSEDED_MILLISECONDS = 10000;

    /** Returns the session or one of the constants. With `$extends`, the read extends the idle timeout. */
    public function get(string $id, ?string $ip, bool $extends = true, bool $ignoresBinding = false): Record|string;

    /** Returns the session's handle, or null if there is no such session. */
    public function handle(string $id, ?string $ip): ?string;

    /**
     * Returns false if the id is or was in use.
     *
     * @param array<string, list<string|int>> $options
     */
    public function create(string $id, string $data, array $options): bool;

    /**
     * Returns the new version, or null if the session no longer exists.
     *
     * @param ?string $token A lock or turn that the write may release. If it does, this becomes null.
     * @param ?string $route Marks the write as a change by this route.
     * @param ?float $waitSeconds How long to wait for another request's lock. Null ignores it.
     * @param ?string $label The route as operators may see it.
     * @throws HoldfastException with the code `CONFLICT` if the session does not have the given version.
     */
    public function set(
        string $id,
        string $data,
        ?int $version,
        ?string &$token = null,
        ?string $route = null,
        ?float $waitSeconds = null,
        ?string $label = null,
    ): ?int;

    /** Counts and logs a save that failed because another request has changed the same key. */
    public function reportConflict(string $id, string $key, string $label): void;

    /**
     * Returns false if the session no longer exists. The option `DATA` increments the version.
     *
     * @param array<string, list<string|int>> $options
     */
    public function regenerate(string $id, string $newId, array $options): bool;

    /** Both are in seconds. The absolute lifetime counts from now, and null leaves it unchanged. */
    public function setTimeouts(string $id, int $idle, ?int $absolute, ?string $ip): void;

    public function destroy(string $id): void;

    /**
     * Like `get()`, after taking the lock.
     *
     * @param int $renewalSeconds How long the lock is kept from expiring.
     * @throws SessionBusyException if another request still holds the lock after the wait.
     */
    public function lock(
        string $id,
        ?string $ip,
        float $waitSeconds,
        int $renewalSeconds,
        string $label,
    ): Record|string;

    /** Like `get()`, after a short wait for the session's other requests. */
    public function takeTurn(string $id, ?string $ip, string $route): Record|string;

    /** Whether the lock has not expired or passed to another request. */
    public function isLockHeld(string $id, string $token): bool;

    public function unlock(string $id, string $token): void;

    /** @return list<array{handle: string, created: int, seen: ?int, ttl: int, ip: ?string, meta: ?string}> */
    public function sessionsOf(string $user): array;

    /** Sets `$state` to `confirmed` or `pending`. */
    public function kill(string $user, string $handle, ?string &$state = null): bool;

    /** Returns the number of revoked sessions, and sets `$state` to `confirmed` or `pending`. */
    public function logoutAll(string $user, ?string $exceptId, ?string &$state = null, bool $noWait = false): int;

    /** @return iterable<RevocationEvent> Starts with `missed`, and blocks until the next event. */
    public function revocations(): iterable;

    /** Returns the user's failed logins today, including this one. */
    public function countFailedLogin(string $user, ?string $ip): int;

    /** Returns the value of a previous store's key, or null. */
    public function readKey(int $database, string $key): ?string;

    /**
     * Replaces a previous store's key with a session. Returns false if the key is gone or the id is taken.
     *
     * @param array<string, list<string|int>> $options
     */
    public function import(int $database, string $key, array $options): bool;

    /**
     * Creates a session that another store has verified. Returns false if the id has been used, or if the user has been
     * logged out everywhere.
     *
     * @param array<string, list<string|int>> $options
     */
    public function adopt(string $id, string $data, array $options): bool;
}
