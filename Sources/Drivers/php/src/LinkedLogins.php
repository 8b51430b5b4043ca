<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Closure;
use Holdfast\Backend\Backend;
use Holdfast\Backend\Record;
use Holdfast\Exception\HoldfastException;

/**
 * The additional logins of a session, such as a second guard's. Holdfast records one user per session, so each of them
 * gets a linked session in its own user's index. Revoking a linked session ends the main one at its next read.
 *
 * @internal
 */
final class LinkedLogins
{
    /** The session key under which the adapters keep `ids`. */
    public const KEY = '_holdfast_logins';
    /** No format can decode this, so that the id of a linked session is useless as a cookie. */
    private const DATA = 'login';
    /** Every write extends the main session, but a read extends a linked one only once per interval. */
    private const MARGIN_SECONDS = 60;

    /** @var array<int|string, string> The linked sessions' ids by user. */
    public array $ids = [];

    public function __construct(private Backend $backend)
    {
    }

    /**
     * @param Closure(string): (Record|string) $read Reads a session in the same way as the main one.
     * @return ?string The `Backend` constant that says why a linked session is unusable, or null if all are usable.
     */
    public function refusal(Closure $read): ?string
    {
        foreach ($this->ids as $id) {
            $record = $read($id);
            if (!$record instanceof Record) {
                return $record;
            }
        }
        return null;
    }

    /** @param array<string, list<string|int>> $options */
    public function add(string $user, array $options): void
    {
        $this->remove($user);
        $this->backend->create($id = Session::generateId(), self::DATA, self::withMargin($options));
        $this->ids[$user] = $id;
    }

    /**
     * Adds a login from a previous store. Returns false if its user has been logged out everywhere.
     *
     * @param array<string, list<string|int>> $options
     */
    public function adopt(string $user, array $options): bool
    {
        $isAdmitted = $this->backend->adopt($id = Session::generateId(), self::DATA, self::withMargin($options));
        if ($isAdmitted) {
            $this->ids[$user] = $id;
        }
        return $isAdmitted;
    }

    public function remove(string $user): void
    {
        if (isset($this->ids[$user])) {
            $this->backend->destroy($this->ids[$user]);
            unset($this->ids[$user]);
        }
    }

    /** @param list<int|string> $users */
    public function keepOnly(array $users): void
    {
        try {
            foreach (array_diff(array_keys($this->ids), $users) as $user) {
                $this->remove((string) $user);
            }
        } catch (HoldfastException) {
            // The main session no longer has these logins, and a linked session expires by itself.
        }
    }

    public function setTimeouts(int $idle, ?int $absolute, ?string $ip): void
    {
        foreach ($this->ids as $id) {
            $this->backend->setTimeouts($id, min(Lifetime::MAX, $idle + self::MARGIN_SECONDS), $absolute, $ip);
        }
    }

    /**
     * @param array<string, list<string|int>> $options
     * @return array<string, list<string|int>>
     */
    private static function withMargin(array $options): array
    {
        $options['IDLE'][0] = min(Lifetime::MAX, $options['IDLE'][0] + self::MARGIN_SECONDS);
        return $options;
    }
}
