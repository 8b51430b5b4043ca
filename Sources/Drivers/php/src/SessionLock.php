<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Closure;
use Holdfast\Backend\Backend;
use Holdfast\Backend\Record;
use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionBusyException;
use WeakMap;

/**
 * One request's lock or turn. PHP has no timers, so the daemon renews a lock until it is released or its connection
 * closes.
 *
 * @internal
 */
final class SessionLock
{
    private const RENEWAL_SECONDS = 3600;

    /** @var ?WeakMap<self, int|false> The locks that are held, each with the id of the process that took it. */
    private static ?WeakMap $held = null;

    /** A long-lived worker keeps its connection, so there an adapter sets this only if it sees every request end. */
    public bool $isRenewed;
    /** PHP closes its own session at the end of every request, and may write it after the shutdown functions. */
    public bool $isReleasedByPhp = false;
    /** Null takes a turn, and false neither that nor the lock. */
    public ?bool $locks;
    /** The route for a log. It has no path, which could hold a secret. */
    public string $label = 'unknown';
    private ?string $route = null;
    private float $waitSeconds;
    private bool $isChecked;
    private bool $isExclusive = false;
    private ?string $token = null;
    private string $id = '';

    public function __construct(private Backend $backend, private Settings $settings)
    {
        $this->choose($settings->lock);
        $this->isRenewed = !in_array(PHP_SAPI, ['cli', 'frankenphp'], true);
    }

    /** Names the request's route, and locks if the setting `lock_paths` has its path. */
    public function serve(string $method, string $path, ?string $pattern): void
    {
        [$this->route, $this->label] = ["$method " . ($pattern ?? $path), trim("$method $pattern")];
        // Another spelling of the path must not avoid the lock.
        $path = preg_replace(['~^\w+://[^/]*~', '~//+~'], ['', '/'], $path);
        if (array_filter($this->settings->lockPaths, static fn (string $each) => str_starts_with($path, $each))) {
            $this->choose(true);
        }
    }

    /** Applies a route's own policy. Without a wait, the setting `lock_wait` applies. */
    public function choose(?bool $locks, ?float $waitSeconds = null): void
    {
        [$this->locks, $this->isChecked] = [$locks, $locks || $this->settings->lock !== false];
        $this->waitSeconds = $waitSeconds ?? $this->settings->lockWait;
    }

    /** Whether a save fails rather than overwrite another change. */
    public function isChecked(): bool
    {
        return $this->isChecked;
    }

    /** Whether this request has taken the lock, although it may have lost it since. */
    public function isExclusive(#[\SensitiveParameter] string $id): bool
    {
        return $this->holderInThisRequest($id)?->isExclusive ?? false;
    }

    /** Asks the daemon, because the lock of a stalled request expires unnoticed. */
    public function isHeld(#[\SensitiveParameter] string $id): bool
    {
        return $this->isExclusive($id) && $this->backend->isLockHeld($id, $this->holderInThisRequest($id)->token);
    }

    /** Like `Backend::get()`, after the wait for the lock or the turn. */
    public function open(#[\SensitiveParameter] string $id, ?string $ip): Record|string
    {
        $holder = $this->holderInThisRequest($id);
        if ($this->locks === false || ($holder !== null && ($holder->isExclusive || !$this->locks))) {
            return $this->backend->get($id, $ip);
        }
        $renewal = $this->isRenewed ? self::RENEWAL_SECONDS : 0;
        $record = $this->locks
            ? $this->naming(fn () => $this->backend->lock($id, $ip, $this->waitSeconds, $renewal, $this->label))
            : $this->backend->takeTurn($id, $ip, $this->route ?? '');
        if ($record instanceof Record && $record->token !== null) {
            [$this->token, $this->id, $this->isExclusive] = [$record->token, $id, (bool) $this->locks];
            $this->releaseAtShutdown();
        }
        return $record;
    }

    /**
     * Like `Backend::set()`. It may release the lock, so `release()` must follow.
     *
     * @param bool $isChange Whether the write must wait for another request's lock, and makes its route take turns.
     */
    public function setAndRelease(#[\SensitiveParameter] string $id, string $data, ?int $version, bool $isChange): ?int
    {
        $waits = $isChange && ($this->token !== null || !$this->isExclusive($id));
        [$route, $wait] = [$isChange ? $this->route : null, $waits ? $this->waitSeconds : null];
        return $this->naming(
            fn () => $this->backend->set($id, $data, $version, $this->token, $route, $wait, $this->label)
        );
    }

    /** Logs a busy session with its route. The adapters turn it into a 503, which frameworks do not log. */
    private function naming(#[\SensitiveParameter] Closure $step): mixed
    {
        try {
            return $step();
        } catch (SessionBusyException $error) {
            $this->settings->log("the session is busy: {$error->getMessage()}. Route: $this->label.");
            throw $error;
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

    /** A second session object for the same id would otherwise wait for its own request. */
    private function holderInThisRequest(#[\SensitiveParameter] string $id): ?self
    {
        $holder = null;
        foreach (self::$held ?? [] as $lock => $processId) {
            if ($lock->backend === $this->backend && $lock->id === $id && $processId === getmypid()) {
                $holder = $holder?->isExclusive ? $holder : $lock;
            }
        }
        return $holder;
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
