<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Closure;
use Holdfast\Backend\Backend;
use Holdfast\Backend\Record;
use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionBusyException;

/**
 * Writes one request's changes to a stored session, and decides what happens to those of other requests.
 *
 * @internal
 */
final class SessionWriter
{
    private const MERGES_MAX = 200;

    /** The version that the request's data is based on. It stays outdated after a merge, so later writes merge too. */
    public int $version = 0;
    /** Whether concurrent changes are merged. Otherwise, a write replaces all data. */
    public bool $merges = false;

    public function __construct(
        private Backend $backend,
        private Settings $settings,
        private Format $format,
        private SessionLock $lock,
    ) {
    }

    /**
     * Returns false if the session is gone. A successful write may release the lock.
     *
     * @param Closure(): (Record|string) $read
     */
    public function write(
        #[\SensitiveParameter] string $id,
        string $data,
        string $base,
        #[\SensitiveParameter] Closure $read,
    ): bool {
        [$merged, $version] = [$data, $this->merges ? $this->version : null];
        // Examining the data would only slow down a lock's holder.
        $isChange = $this->lock->isExclusive($id) || $this->isChange($data, $base);
        for ($attempt = 0;; $attempt++) {
            try {
                $newVersion = $this->lock->setAndRelease($id, $merged, $version, $isChange);
                $this->version = $attempt === 0 ? max($this->version, $newVersion ?? 0) : $this->version;
                return $newVersion !== null;
            } catch (HoldfastException $error) {
                $error->errorCode() === 'CONFLICT' || throw $error;
            }
            $record = $read();
            if (!$record instanceof Record) {
                // If the id was replaced, the next attempt gets the error for that.
                $record === Backend::SUPERSEDED && $this->lock->setAndRelease($id, $merged, $version, $isChange);
                return false;
            }
            $format = $this->format instanceof MergingFormat ? $this->format : throw $error;
            $this->check($id, $data, $base, $record->data);
            [$merged, $version] = [$format->merge($data, $base, $record->data), $record->version];
            $merged !== null && $attempt < self::MERGES_MAX || $this->fail($error->getMessage());
        }
    }

    /** Whether the request must fail if this data cannot be stored. */
    public function isChange(string $data, string $base): bool
    {
        return $this->lock->isChecked() && ($this->changes($data, $base)?->exceedRefreshes() ?? true);
    }

    /** The adapters turn this exception into a 503, which frameworks do not log. */
    public function fail(string $message): void
    {
        $this->settings->log("a session was not saved: $message");
        throw new SessionBusyException($message);
    }

    /** A lock's holder may have had effects outside the session, so it overwrites instead of failing. */
    private function check(#[\SensitiveParameter] string $id, string $mine, string $base, string $theirs): void
    {
        if (!$this->lock->isChecked() || $this->lock->isHeld($id)) {
            return;
        }
        $other = $this->changes($theirs, $base);
        $key = $other === null ? null : $this->changes($mine, $base)?->conflict($other, $this->lock->isExclusive($id));
        if ($key === null) {
            return;
        }
        $this->backend->reportConflict($id, (string) $key, $this->lock->label);
        $this->fail(
            'LOCKBUSY another request has also changed the key ' . json_encode($key, JSON_INVALID_UTF8_SUBSTITUTE)
            . ". Route: {$this->lock->label}. Lock the route, or list the key in \"last_write_wins\"."
        );
    }

    private function changes(string $data, string $base): ?Changes
    {
        $exempt = [Session::LIFETIME_KEY, LinkedLogins::KEY, ...$this->settings->lastWriteWins];
        $changes = $this->format instanceof MergingFormat ? $this->format->appChanges($data, $base) : null;
        return $changes?->without(static fn (string $key): bool => in_array($key, $exempt, true));
    }
}
