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
    /** Whether this request has created the session, so that no other request knows its id. */
    public bool $isOnlyWriter = false;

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
     * @param bool $isLookup A lookup takes no lock, so its write wins as in an app that does not lock.
     */
    public function write(
        #[\SensitiveParameter] string $id,
        string $data,
        string $base,
        #[\SensitiveParameter] Closure $read,
        bool $isLookup,
    ): bool {
        [$merged, $version] = [$data, $this->merges ? $this->version : null];
        for ($attempt = 0;; $attempt++) {
            try {
                $newVersion = $this->lock->setAndRelease($id, $merged, $version);
                $version === null && $newVersion > $this->version + 1 && $this->logConflict();
                $this->version = $attempt === 0 ? max($this->version, $newVersion ?? 0) : $this->version;
                return $newVersion !== null;
            } catch (HoldfastException $error) {
                $error->errorCode() === 'CONFLICT' && $attempt < self::MERGES_MAX || throw $error;
            }
            $record = $read();
            if (!$record instanceof Record) {
                return false;
            }
            // A write without a token conflicts with its own retry, which looks like another request's equal write.
            if ($record->data === $merged && ($this->isOnlyWriter || !$this->lacksLock($id, $isLookup))) {
                return true;
            }
            $format = $this->format instanceof MergingFormat ? $this->format : throw $error;
            [$merged, $version] = [$format->merge($data, $base, $record->data), $record->version];
            $merged ?? $this->lock->fail(new SessionBusyException($error->getMessage()));
            if (!$format->overwrites($data, $base, $record->data)) {
                continue;
            }
            if ($this->lacksLock($id, $isLookup)) {
                $this->lock->fail(new SessionBusyException(
                    'LOCKBUSY another request changed the same session key while this one had no lock'
                ));
            }
            $this->logConflict();
        }
    }

    private function lacksLock(#[\SensitiveParameter] string $id, bool $isLookup): bool
    {
        return !$isLookup && $this->lock->isExpected() && !$this->lock->isHeld($id);
    }

    private function logConflict(): void
    {
        $this->settings->logDaily(
            'two requests had a conflict over one session, and the earlier change was overwritten. '
            . 'Set "lock", and lock wherever the session changes.',
            $_SERVER['DOCUMENT_ROOT'] ?? ''
        );
    }
}
