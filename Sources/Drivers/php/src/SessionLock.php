<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Holdfast\Backend\Backend;
use Holdfast\Exception\HoldfastException;

/**
 * One request's lock. PHP has no timers, so the daemon renews it until it is released or its connection closes.
 *
 * @internal
 */
final class SessionLock
{
    private const RENEWAL_SECONDS = 3600;
    private const ATTEMPT_SECONDS = 15;

    /** A long-lived worker keeps its connection, so there an adapter sets this only if it sees every request end. */
    public bool $isRenewed;
    /** After this wait, the request continues without the lock and relies on the version check. */
    public int $waitSeconds = self::RENEWAL_SECONDS;
    public bool $isEnabled;
    private ?string $token = null;
    private string $id = '';

    public function __construct(private Backend $backend, private Settings $settings)
    {
        $this->isEnabled = $settings->lock;
        $this->isRenewed = !in_array(PHP_SAPI, ['cli', 'frankenphp'], true);
    }

    public function acquire(#[\SensitiveParameter] string $id): void
    {
        $wait = min(self::ATTEMPT_SECONDS, $this->settings->timeout * 0.6);
        $renewal = $this->isRenewed ? self::RENEWAL_SECONDS : 0;
        $deadline = microtime(true) + $this->waitSeconds;
        while ($this->isEnabled && $this->token === null && microtime(true) < $deadline) {
            [$this->token, $this->id] = [$this->backend->lock($id, $wait, $renewal), $id];
        }
    }

    /** The daemon moves the lock with its session. */
    public function follow(#[\SensitiveParameter] string $newId): void
    {
        $this->id = $newId;
    }

    public function release(): void
    {
        [$token, $this->token] = [$this->token, null];
        try {
            $token === null || $this->backend->unlock($this->id, $token);
        } catch (HoldfastException) {
            // The request's work is done, and the lock has ended with its connection.
        }
    }
}
