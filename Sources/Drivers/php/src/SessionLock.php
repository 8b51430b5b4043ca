<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Holdfast\Backend\Backend;
use Holdfast\Exception\HoldfastException;
use WeakMap;

/**
 * One request's lock. PHP has no timers, so the daemon renews it until it is released or its connection closes.
 *
 * @internal
 */
final class SessionLock
{
    private const RENEWAL_SECONDS = 3600;
    private const ATTEMPT_SECONDS = 15;

    /** @var ?WeakMap<self, int|false> The locks that are held, each with the id of the process that took it. */
    private static ?WeakMap $held = null;

    /** A long-lived worker keeps its connection, so there an adapter sets this only if it sees every request end. */
    public bool $isRenewed;
    /** After this wait, the request continues without the lock and relies on the version check. */
    public int $waitSeconds = self::RENEWAL_SECONDS;
    public bool $isEnabled;
    /** PHP closes its own session at the end of every request, and may write it after the shutdown functions. */
    public bool $isReleasedByPhp = false;
    private ?string $token = null;
    private string $id = '';

    public function __construct(private Backend $backend, private Settings $settings)
    {
        $this->isEnabled = $settings->lock;
        $this->isRenewed = !in_array(PHP_SAPI, ['cli', 'frankenphp'], true);
    }

    public function acquire(#[\SensitiveParameter] string $id): void
    {
        if (!$this->isEnabled || $this->isHeldByThisRequest($id)) {
            return;
        }
        $wait = min(self::ATTEMPT_SECONDS, $this->settings->timeout * 0.6);
        $renewal = $this->isRenewed ? self::RENEWAL_SECONDS : 0;
        $deadline = microtime(true) + $this->waitSeconds;
        while ($this->token === null && microtime(true) < $deadline) {
            [$this->token, $this->id] = [$this->backend->lock($id, $wait, $renewal), $id];
        }
        if ($this->token !== null) {
            $this->releaseAtShutdown();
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
        self::$held?->offsetUnset($this);
        try {
            $token === null || $this->backend->unlock($this->id, $token);
        } catch (HoldfastException) {
            // The request's work is done, and the lock has ended with its connection.
        }
    }

    /** A second session object for the same id would otherwise wait until the renewals end. */
    private function isHeldByThisRequest(#[\SensitiveParameter] string $id): bool
    {
        foreach (self::$held ?? [] as $lock => $processId) {
            if ($lock->backend === $this->backend && $lock->id === $id && $processId === getmypid()) {
                return true;
            }
        }
        return false;
    }

    /** After `exit` or a fatal error, the connection stays open if a child process has inherited it. */
    private function releaseAtShutdown(): void
    {
        if (self::$held === null) {
            self::$held = new WeakMap();
            // Registering during shutdown puts the release after a save in the app's own shutdown functions.
            register_shutdown_function('register_shutdown_function', static function (): void {
                foreach (clone self::$held as $lock => $processId) {
                    $processId === getmypid() && !$lock->isReleasedByPhp && $lock->release();
                }
            });
        }
        self::$held[$this] = getmypid();
    }
}
