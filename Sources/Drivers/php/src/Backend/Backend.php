<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Holdfast\Exception\HoldfastException;
use Holdfast\RevocationEvent;
use Holdfast\Visitor;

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
     * @param ?string $token A lock that the write may release. If it does, this becomes null.
     * @throws HoldfastException with the code `CONFLICT` if the session does not have the given version.
     */
    public function set(string $id, string $data, ?int $version, ?string &$token = null): ?int;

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
     * Returns the lock's token, null if another request still holds the lock after the wait, or the error of a
     * failover that has not ended by then.
     *
     * @param int $renewalSeconds How long the lock is kept from expiring.
     * @param ?Visitor $reader Asks for the session too. If the grant has it, `$record` is set as by `get()`.
     */
    public function lock(
        string $id,
        float $waitSeconds,
        int $renewalSeconds = 0,
        ?Visitor $reader = null,
        ?Record &$record = null,
    ): string|HoldfastException|null;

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
