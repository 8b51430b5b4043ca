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
    private const DEVICE_FIELDS = ['handle', 'created', 'seen', 'ttl', 'ip', 'meta'];

    private SupersededIds $superseded;

    public function __construct(private Connection $connection)
    {
        $this->superseded = new SupersededIds($connection);
    }

    public function get(#[\SensitiveParameter] string $id, ?string $ip, bool $extends = true): Record|string
    {
        $extension = $extends ? ['SLIDE', self::SLIDE_SECONDS] : ['NOTOUCH'];
        $reply = $this->connection->call(
            ['SESSION.GET', $id, 'REASON', ...self::address($ip), ...$extension],
            ['NOSESSION', 'BINDMISMATCH']
        );
        if ($reply instanceof HoldfastException) {
            return match (true) {
                str_starts_with($reply->getMessage(), 'NOSESSION regenerated')
                    => $this->superseded->isProtected($id) ? self::SUPERSEDED : self::REFUSED,
                str_starts_with($reply->getMessage(), 'NOSESSION unknown') => self::UNKNOWN,
                $reply->errorCode() === 'BINDMISMATCH' => self::BOUND_ELSEWHERE,
                default => self::REFUSED,
            };
        }
        // Another client may have rotated the id with a grace period, during which the reply names the new id.
        return $reply[4] === null ? new Record($reply[0], $reply[1], $reply[2], isset($reply[5])) : self::SUPERSEDED;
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

    public function set(#[\SensitiveParameter] string $id, string $data, ?int $version): ?int
    {
        $reply = $this->connection->call(
            ['SESSION.SET', $id, $data, ...($version === null ? [] : ['VERSION', $version])],
            ['NOSESSION', 'UNREPLICATED']
        );
        if ($reply instanceof HoldfastException) {
            return $reply->errorCode() === 'UNREPLICATED' ? ($version ?? 0) + 1 : null;
        }
        return $reply;
    }

    public function regenerate(
        #[\SensitiveParameter] string $id,
        #[\SensitiveParameter] string $newId,
        array $options
    ): bool {
        $command = ['SESSION.REGENERATE', $id, 'ID', $newId, 'GRACE', 0, ...self::flatten($options)];
        $reply = $this->connection->call($command, ['NOSESSION', 'BINDMISMATCH', 'IDTAKEN']);
        $isMoved = is_array($reply) && $reply[0] === $newId;
        if ($isMoved) {
            $this->superseded->mark($id);
        }
        return $isMoved;
    }

    public function setIdleTimeout(#[\SensitiveParameter] string $id, int $seconds, ?string $ip): void
    {
        $this->connection->call(['SESSION.TOUCH', $id, 'IDLE', $seconds, ...self::address($ip)], ['UNREPLICATED']);
    }

    public function destroy(#[\SensitiveParameter] string $id): void
    {
        $this->connection->call(['SESSION.DESTROY', $id]);
    }

    public function lock(#[\SensitiveParameter] string $id, float $waitSeconds, int $ttlSeconds = 30): ?string
    {
        $wait = max(1, (int) ($waitSeconds * 1000));
        $reply = $this->connection->call(
            ['SESSION.LOCK', $id, 'TTL', 1000 * $ttlSeconds, 'WAIT', $wait, 'SCOPE', 'CONNECTION'],
            ['LOCKBUSY', 'UNREPLICATED', 'NOSESSION']
        );
        // Only a busy lock is worth another attempt. Otherwise the version check protects the write.
        return is_array($reply) ? $reply[0] : ($reply->errorCode() === 'LOCKBUSY' ? null : '');
    }

    public function unlock(#[\SensitiveParameter] string $id, string $token): void
    {
        if ($token !== '') {
            $this->connection->call(['SESSION.UNLOCK', $id, $token], ['NOSESSION', 'UNREPLICATED']);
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

    public function kill(string $user, string $handle): bool
    {
        return $this->connection->call(['SESSION.KILL', $user, $handle])[0] === 1;
    }

    public function logoutAll(string $user, #[\SensitiveParameter] ?string $exceptId): int
    {
        $exception = $exceptId === null ? [] : ['EXCEPT', $exceptId];
        return $this->connection->call(['SESSION.LOGOUTALL', $user, ...$exception])[0];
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
    ): void {
        $this->connection->call(['SESSION.IMPORT', $key, ...self::flatten($options)], ['NOKEY', 'IDTAKEN'], $database);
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
