<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Closure;
use Holdfast\Backend\Backend;
use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\UnavailableException;

/**
 * Moves sessions from a previous store into Holdfast, under their own ids.
 *
 * @internal
 */
final class Adoption
{
    /** How long the daemon remembers logouts and adopted ids. */
    public const SECONDS = 30 * 86400;

    /** @param Closure(?string): array<string, list<string|int>> $options The options of a user's new session. */
    public function __construct(
        private Backend $backend,
        private Settings $settings,
        private Format $format,
        private Closure $options,
    ) {
    }

    /** Returns whether the id is worth another read. A concurrent request may also have adopted it. */
    public function adopt(#[\SensitiveParameter] string $id): bool
    {
        $hasFallback = $this->hasFallback($id);
        if ($this->settings->migrate && self::isPlausible($id)) {
            $this->import($id);
        }
        $data = $hasFallback ? $this->askFallback('read', $id) : null;
        $create = fn (string $data, array $options): bool => $this->backend->adopt($id, $data, $options);
        if ($data !== null && $this->store($id, $data, $create)) {
            $this->askFallback('delete', $id);
        }
        return $this->settings->migrate || $hasFallback;
    }

    /** Keeps a session that is still in the fallback store from being adopted. */
    public function discard(#[\SensitiveParameter] string $id): void
    {
        $this->hasFallback($id) && $this->askFallback('delete', $id);
    }

    private function import(#[\SensitiveParameter] string $id): void
    {
        [$database, $key] = [$this->settings->migrateDatabase ?? 0, $this->settings->migratePrefix . $id];
        $value = $this->backend->readKey($database, $key);
        $data = $value === null ? null : $this->format->unwrap($value);
        $data === null || $this->store($id, $data, fn (string $data, array $options): bool
            => $this->backend->import($database, $key, ['ID' => [$id], 'DATA' => [$data], 'IFNOTREVOKED' => []]
                + $options));
    }

    /**
     * Creates the session, unless one of its users has been logged out everywhere.
     *
     * @param Closure(string, array<string, list<string|int>>): bool $create
     * @return bool False if the data must stay in its store: it is empty, unreadable, too large or has an invalid user.
     */
    private function store(
        #[\SensitiveParameter] string $id,
        #[\SensitiveParameter] string $data,
        #[\SensitiveParameter] Closure $create
    ): bool {
        [$user, $users] = $this->usersIn($data) ?? [null, null];
        if ($users === null) {
            return false;
        }
        $linked = new LinkedLogins($this->backend);
        try {
            $this->createUnlessRevoked($id, $data, $create, $user, $users, $linked);
            return true;
        } catch (HoldfastException $error) {
            if ($error->errorCode() !== 'TOOBIG' && !str_contains($error->getMessage(), ' user ID ')) {
                throw $error;
            }
            $this->logRefusal($error->getMessage());
            $linked->keepOnly([]);
            return false;
        }
    }

    /** @return ?array{?string, array<string>} The owner and all users, or null if the data is empty or unreadable. */
    private function usersIn(#[\SensitiveParameter] string $data): ?array
    {
        try {
            $values = $this->format->decode($data) ?? throw new \UnexpectedValueException();
            $user = $this->format->userOf($values);
            $logins = $this->format instanceof LinkingFormat ? $this->format->loginsOf($values) : [];
            $users = array_unique([...(array) $user, ...array_values($logins)]);
            if (array_diff($users, [$user]) !== []) {
                // Linking instantiates the session's objects, which may no longer fit their classes.
                $this->format->withLinks($data, []);
            }
            return $values === [] ? null : [$user, $users];
        } catch (\Throwable $error) {
            // The message could quote the data.
            $this->logRefusal('decoding failed with ' . $error::class);
            return null;
        }
    }

    /** An exception would recur in each of the visitor's requests. */
    private function logRefusal(string $cause): void
    {
        $this->settings->log("cannot adopt a session of the previous store, and left it unchanged: $cause");
    }

    /**
     * @param Closure(string, array<string, list<string|int>>): bool $create
     * @param array<string> $users
     */
    private function createUnlessRevoked(
        #[\SensitiveParameter] string $id,
        #[\SensitiveParameter] string $data,
        #[\SensitiveParameter] Closure $create,
        ?string $user,
        array $users,
        LinkedLogins $linked,
    ): void {
        $isAdmitted = $this->link($linked, array_diff($users, [$user]));
        if ($isAdmitted && $linked->ids !== []) {
            $data = $this->format->withLinks($data, $linked->ids);
        }
        if (!$isAdmitted || !$create($data, ($this->options)($user))) {
            $linked->keepOnly([]);
        }
    }

    /**
     * Indexes the logins besides the owner's, and returns false if one of them is refused.
     *
     * @param array<string> $users
     */
    private function link(LinkedLogins $linked, array $users): bool
    {
        foreach ($users as $user) {
            if (!$linked->adopt($user, ($this->options)($user))) {
                return false;
            }
        }
        return true;
    }

    private function hasFallback(#[\SensitiveParameter] string $id): bool
    {
        if ($this->settings->fallback === null || !self::isPlausible($id)) {
            return false;
        }
        if (time() >= $this->settings->since + self::SECONDS) {
            $this->settings->logDaily(
                'the fallback ended 30 days after "since"; correct the date or remove the fallback.',
                (string) $this->settings->since
            );
            return false;
        }
        return true;
    }

    private function askFallback(string $method, #[\SensitiveParameter] string $id): ?string
    {
        try {
            return $this->settings->fallback->$method($id);
        } catch (UnavailableException $error) {
            throw $error;
        } catch (\Throwable $error) {
            // The cause is not attached, because a database error quotes its query, and with it the id.
            $cause = $error::class . ': ' . str_replace($id, '[session id]', $error->getMessage());
            throw new HoldfastException("The Holdfast fallback store could not $method a session. $cause");
        }
    }

    private static function isPlausible(#[\SensitiveParameter] string $id): bool
    {
        return preg_match('/^[A-Za-z0-9,-]+$/D', $id) === 1;
    }
}
