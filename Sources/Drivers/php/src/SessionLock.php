<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Closure;
use Holdfast\Backend\Backend;
use Holdfast\Backend\Record;
use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionBusyException;
use Holdfast\Exception\UnavailableException;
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
    private const FAILOVER_POLL_SECONDS = 0.1;

    /** @var ?WeakMap<self, int|false> The locks that are held, each with the id of the process that took it. */
    private static ?WeakMap $held = null;

    /** A long-lived worker keeps its connection, so there an adapter sets this only if it sees every request end. */
    public bool $isRenewed;
    /** Without `lock_wait`, the wait after which the request continues without the lock and relies on the version check. */
    public int $waitSeconds = self::RENEWAL_SECONDS;
    public bool $isEnabled;
    /** PHP closes its own session at the end of every request, and may write it after the shutdown functions. */
    public bool $isReleasedByPhp = false;
    private ?float $limitSeconds;
    private bool $isExpected;
    private ?string $token = null;
    private string $id = '';

    public function __construct(private Backend $backend, private Settings $settings)
    {
        $this->isEnabled = $this->isExpected = $settings->lock;
        $this->limitSeconds = $settings->lockWait;
        $this->isRenewed = !in_array(PHP_SAPI, ['cli', 'frankenphp'], true);
    }

    /** Applies a route's own policy. Without a wait, the setting `lock_wait` applies. */
    public function choose(bool $isEnabled, ?float $waitSeconds = null): void
    {
        [$this->isEnabled, $this->isExpected] = [$isEnabled, $isEnabled || $this->settings->lock];
        $this->limitSeconds = $waitSeconds ?? $this->settings->lockWait;
    }

    /** Whether the app or the route locks, so that a save without the lock must not overwrite another change. */
    public function isExpected(): bool
    {
        return $this->isExpected;
    }

    /**
     * @param Closure(): mixed $willWait Called once if the lock is not granted immediately.
     * @return ?Record The session as read for `$reader`, if it came with the lock.
     * @throws SessionBusyException if `lock_wait` has passed.
     */
    public function acquire(
        #[\SensitiveParameter] string $id,
        ?Visitor $reader,
        #[\SensitiveParameter] Closure $willWait,
    ): ?Record {
        if (!$this->isEnabled || $this->holderInThisRequest($id) !== null) {
            return null;
        }
        $reply = $this->request($id, $reader, $willWait, $record);
        if (is_string($reply)) {
            [$this->token, $this->id] = [$reply, $id];
            $this->releaseAtShutdown();
        } elseif ($reply === null && $this->limitSeconds !== null) {
            $this->fail(new SessionBusyException("LOCKBUSY the session is still locked after $this->limitSeconds s"));
        } elseif ($reply !== null && $reply->errorCode() !== 'UNREPLICATED') {
            $this->fail(new UnavailableException($reply->getMessage()));
        }
        return $record;
    }

    /** Like `Backend::set()`. It may release the lock, so `release()` must follow. */
    public function setAndRelease(#[\SensitiveParameter] string $id, string $data, ?int $version): ?int
    {
        return $this->backend->set($id, $data, $version, $this->token);
    }

    /** Asks the daemon, because the lock of a stalled request expires unnoticed. */
    public function isHeld(#[\SensitiveParameter] string $id): bool
    {
        $token = $this->holderInThisRequest($id)?->token;
        return $token !== null && $this->backend->isLockHeld($id, $token);
    }

    /** The adapters turn this exception into a 503, which frameworks do not log. */
    public function fail(UnavailableException $error): void
    {
        $this->settings->log('sessions are unavailable: ' . $error->getMessage());
        throw $error;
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

    /** Returns the last reply of `Backend::lock()`. */
    private function request(
        #[\SensitiveParameter] string $id,
        ?Visitor $reader,
        #[\SensitiveParameter] Closure $willWait,
        ?Record &$record,
    ): string|HoldfastException|null {
        // The daemon must reply before the connection times out.
        $attempt = min(self::ATTEMPT_SECONDS, $this->settings->timeout * 0.6);
        [$wait, $seconds] = [$this->limitSeconds ?? $this->waitSeconds, 0];
        [$deadline, $outageEnd] = [self::now() + $wait, self::now() + $attempt];
        $renewal = $this->isRenewed ? self::RENEWAL_SECONDS : 0;
        while (!is_string($reply = $this->backend->lock($id, $seconds, $renewal, $reader, $record))) {
            [$now, $reader] = [self::now(), null];
            $outageEnd = $reply === null ? null : $outageEnd ?? $now + $attempt;
            // A failover delays the holder too, so it does not count toward the wait.
            $deadline = $reply === null ? $deadline : $now + max($wait, self::FAILOVER_POLL_SECONDS);
            if ($now >= ($outageEnd ?? $deadline)) {
                break;
            }
            $seconds > 0 || $willWait();
            $seconds = max(0.001, min($deadline, $outageEnd ?? $now + $attempt) - self::now());
        }
        return $reply;
    }

    private static function now(): float
    {
        return hrtime(true) / 1e9;
    }

    /** A second session object for the same id would otherwise wait until the renewals end. */
    private function holderInThisRequest(#[\SensitiveParameter] string $id): ?self
    {
        foreach (self::$held ?? [] as $lock => $processId) {
            if ($lock->backend === $this->backend && $lock->id === $id && $processId === getmypid()) {
                return $lock;
            }
        }
        return null;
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
