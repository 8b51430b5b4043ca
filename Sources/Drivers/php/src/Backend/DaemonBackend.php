<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Holdfast\Exception\HoldfastException;

/** Stores sessions in Holdfast. */
final class DaemonBackend implements Backend
{
    /** How stale a device's last activity may be. */
    private const SLIDE_SECONDS = 60;
    /** How long a crashed host can block a session, and how long a lock lasts without renewal. */
    private const LOCK_MILLISECONDS = 30000;
    private const MISSING = ['NOSESSION', 'BINDMISMATCH'];
    private const DEVICE_FIELDS = ['handle', 'created', 'seen', 'ttl', 'ip', 'meta'];

    public function __construct(private Connection $connection)
    {
    }

    public function get(
        #[\SensitiveParameter] string $id,
        ?string $ip,
        bool $extends = true,
        bool $ignoresBinding = false,
    ): Record|string {
        $command = ['SESSION.GET', $id, 'REASON', ...($extends ? ['SLIDE', self::SLIDE_SECONDS] : ['NOTOUCH'])];
        $binding = $ignoresBinding ? ['ANYIP'] : self::address($ip);
        return $this->found($id, $this->connection->call([...$command, ...$binding], self::MISSING));
    }

    public function handle(#[\SensitiveParameter] string $id, ?string $ip): ?string
    {
        $command = ['SESSION.GET', $id, 'NOTOUCH', 'FULL', ...self::address($ip)];
        $reply = $this->connection->call($command, ['BINDMISMATCH']);
        return is_array($reply) ? $reply[11] : null;
    }

    public function create(#[\SensitiveParameter] string $id, string $data, array $options): bool
    {
        $reply = $this->connection->call(['SESSION.CREATE', $data, 'ID', $id, ...self::flatten($options)], ['IDTAKEN']);
        // Ids are random, so after a retry the id was taken by the first attempt.
        return is_array($reply) || $this->connection->wasRetried;
    }

    public function set(
        #[\SensitiveParameter] string $id,
        string $data,
        ?int $version,
        ?string &$token = null,
        ?string $route = null,
        ?float $waitSeconds = null,
        ?string $label = null,
    ): ?int {
        $wait = $waitSeconds === null ? null : $this->connection->waitOption($waitSeconds);
        $options = [
            'VERSION' => [$version], 'ROUTE' => [$route], 'LABEL' => [$label], 'WAIT' => [$wait],
            'NONCE' => [self::nonce()],
        ];
        $command = ['SESSION.SET', $id, $data, ...self::flatten(array_filter($options, fn ($it) => $it !== [null]))];
        $reply = $token
            ? $this->connection->call([...$command, 'TOKEN', $token, 'UNLOCK'], ['NOSESSION', 'LOCKLOST'])
            : null;
        if (is_int($reply)) {
            $token = null;
        } elseif ($reply === null || $reply->errorCode() === 'LOCKLOST') {
            // A request that has lost its lock relies on the version.
            $reply = $this->connection->call($command, ['NOSESSION']);
        }
        return $reply instanceof HoldfastException ? null : $reply;
    }

    public function reportConflict(#[\SensitiveParameter] string $id, string $key, string $label): void
    {
        $this->connection->call(['SESSION.SET', $id, '', 'LABEL', $label, 'OVERLAP', $key], ['LOCKBUSY', 'NOSESSION']);
    }

    public function regenerate(
        #[\SensitiveParameter] string $id,
        #[\SensitiveParameter] string $newId,
        array $options
    ): bool {
        $command = ['SESSION.REGENERATE', $id, 'ID', $newId, 'GRACE', 0, ...self::flatten($options)];
        $reply = $this->connection->call($command, ['NOSESSION', 'BINDMISMATCH', 'IDTAKEN']);
        return is_array($reply) && $reply[0] === $newId;
    }

    public function setTimeouts(#[\SensitiveParameter] string $id, int $idle, ?int $absolute, ?string $ip): void
    {
        $deadline = $absolute === null ? [] : ['ABSOLUTE', $absolute];
        $this->connection->call(['SESSION.TOUCH', $id, 'IDLE', $idle, ...$deadline, ...self::address($ip)]);
    }

    public function destroy(#[\SensitiveParameter] string $id): void
    {
        $this->connection->call(['SESSION.DESTROY', $id]);
    }

    public function lock(
        #[\SensitiveParameter] string $id,
        ?string $ip,
        float $waitSeconds,
        int $renewalSeconds,
        string $label,
    ): Record|string {
        $command = ['SESSION.LOCK', $id, 'TTL', self::LOCK_MILLISECONDS, 'SCOPE', 'CONNECTION', 'NONCE', self::nonce()];
        $command = [...$command, 'LABEL', $label, 'RENEW', 1000 * $renewalSeconds];
        $open = ['OPEN', 'SLIDE', self::SLIDE_SECONDS, ...self::address($ip)];
        // A wait that exceeds the connection's timeout takes several commands.
        do {
            $wait = $this->connection->waitOption($waitSeconds);
            $waitSeconds -= $wait / 1000;
            $later = max(0, (int) (1000 * $waitSeconds));
            $expected = [...self::MISSING, ...($later > 0 ? ['LOCKBUSY'] : [])];
            $reply = $this->connection->call([...$command, 'WAIT', $wait, 'LATER', $later, ...$open], $expected);
        } while (!is_array($reply) && $reply->errorCode() === 'LOCKBUSY');
        return $this->found($id, $reply);
    }

    public function takeTurn(#[\SensitiveParameter] string $id, ?string $ip, string $route): Record|string
    {
        $command = ['SESSION.GET', $id, 'REASON', 'SLIDE', self::SLIDE_SECONDS, ...self::address($ip)];
        $turn = ['TURN', $route, 'WAIT', $this->connection->waitOption(INF)];
        return $this->found($id, $this->connection->call([...$command, ...$turn], self::MISSING));
    }

    public function isLockHeld(#[\SensitiveParameter] string $id, string $token): bool
    {
        $command = ['SESSION.EXTEND', $id, $token, self::LOCK_MILLISECONDS];
        return $this->connection->call($command, ['NOSESSION', 'UNREPLICATED']) === 1;
    }

    public function unlock(#[\SensitiveParameter] string $id, string $token): void
    {
        $reply = null;
        try {
            $reply = $this->connection->call(['SESSION.UNLOCK', $id, $token, 'NOWAIT'], ['NOSESSION', 'UNREPLICATED']);
        } finally {
            // The daemon would otherwise keep renewing the lock for a worker that reuses its connection.
            $reply === 1 || $this->connection->close();
        }
    }

    public function sessionsOf(string $user): array
    {
        [$sessions, $cursor] = [[], '0'];
        do {
            [$cursor, $rows] = $this->connection->call(['SESSION.LIST', $user, 'CURSOR', $cursor]);
            foreach ($rows as $row) {
                $sessions[] = array_combine(self::DEVICE_FIELDS, array_slice($row, 0, count(self::DEVICE_FIELDS)));
            }
        } while ($cursor !== '0');
        return $sessions;
    }

    public function kill(string $user, string $handle, ?string &$state = null): bool
    {
        [$count, $state] = $this->connection->call(['SESSION.KILL', $user, $handle]);
        return $count === 1;
    }

    public function logoutAll(
        string $user,
        #[\SensitiveParameter] ?string $exceptId,
        ?string &$state = null,
        bool $noWait = false
    ): int {
        $command = ['SESSION.LOGOUTALL', $user, ...($exceptId === null ? [] : ['EXCEPT', $exceptId])];
        [$count, $state] = $this->connection->call($noWait && $exceptId === null ? [...$command, 'NOWAIT'] : $command);
        return $count;
    }

    public function revocations(): iterable
    {
        return Subscription::events($this->connection);
    }

    public function countFailedLogin(string $user, ?string $ip): int
    {
        $reply = $this->connection->call(['SESSION.LOGIN', $user, 'FAIL', ...self::address($ip)]);
        return $reply[count($reply) - 1];
    }

    public function readKey(int $database, #[\SensitiveParameter] string $key): ?string
    {
        $reply = $this->connection->call(['GET', $key], ['WRONGTYPE'], $database);
        return is_string($reply) ? $reply : null;
    }

    public function import(
        int $database,
        #[\SensitiveParameter] string $key,
        #[\SensitiveParameter] array $options
    ): bool {
        $command = ['SESSION.IMPORT', $key, ...self::flatten($options)];
        // After a retry, the first attempt may have succeeded.
        return is_array($this->connection->call($command, ['NOKEY', 'IDTAKEN'], $database))
            || $this->connection->wasRetried;
    }

    public function adopt(#[\SensitiveParameter] string $id, #[\SensitiveParameter] string $data, array $options): bool
    {
        $command = ['SESSION.CREATE', $data, 'ID', $id, 'IFNOTREVOKED', ...self::flatten($options)];
        $reply = $this->connection->call($command, ['IDTAKEN', 'NOSESSION']);
        return is_array($reply) || $reply->errorCode() === 'IDTAKEN' && $this->connection->wasRetried;
    }

    /** @param list<mixed>|HoldfastException $reply The reply to a read. */
    private function found(
        #[\SensitiveParameter] string $id,
        #[\SensitiveParameter] array|HoldfastException $reply,
    ): Record|string {
        if ($reply instanceof HoldfastException) {
            return match (true) {
                str_starts_with($reply->getMessage(), 'NOSESSION regenerated')
                    => self::isRecent($reply->getMessage()) ? self::SUPERSEDED : self::REFUSED,
                str_starts_with($reply->getMessage(), 'NOSESSION unknown') => self::UNKNOWN,
                $reply->errorCode() === 'BINDMISMATCH' => self::BOUND_ELSEWHERE,
                default => self::REFUSED,
            };
        }
        [$data, $version, $user, $ttl, $newId, $mismatch, $token, $former] = $reply + [5 => 0, null, 0];
        // Another client may have rotated the id with a grace period, during which the reply names the new id.
        if ($newId !== null) {
            $token === null || $this->unlock($id, $token);
            return self::SUPERSEDED;
        }
        return new Record($data, $version, $user, $mismatch === 1, intdiv($ttl, 1000), $token, $former === 1);
    }

    private static function nonce(): string
    {
        return bin2hex(random_bytes(16));
    }

    /** The error has no age if an earlier release replaced the id. */
    private static function isRecent(string $error): bool
    {
        return !preg_match('/\((\d+) ms ago\)$/', $error, $age) || (int) $age[1] < self::SUPERSEDED_MILLISECONDS;
    }

    /** @return list<string> */
    private static function address(?string $ip): array
    {
        return $ip === null ? [] : ['IP', $ip];
    }

    /**
     * @param array<string, list<string|int>> $options
     * @return list<string|int>
     */
    private static function flatten(array $options): array
    {
        $arguments = [];
        foreach ($options as $name => $values) {
            array_push($arguments, $name, ...$values);
        }
        return $arguments;
    }
}
