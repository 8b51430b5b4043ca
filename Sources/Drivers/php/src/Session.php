<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Closure;
use Holdfast\Backend\Backend;
use Holdfast\Backend\Record;
use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionBusyException;
use Holdfast\Exception\SessionLimitException;
use Holdfast\Native\NativeFormat;

/**
 * The lifecycle of one request's session. The framework adapters translate their events into these methods.
 *
 * @internal
 */
final class Session
{
    /** The session key under which the adapters keep a lifetime that the app has set. */
    public const LIFETIME_KEY = '_holdfast_lifetime';
    private const REREADS_MAX = 3;
    private const PLACEHOLDER_IDLE_SECONDS = 600;

    /** The idle timeout for a session that this request creates or logs in. */
    public int $idle;
    /** A lookup reads a session that is not the visitor's own, so it neither locks nor extends it. */
    public bool $isLookup = false;
    /** Only for a job. In a request, the visitor may have sent the id in a header or the body. */
    public bool $ignoresBinding = false;
    /** The session of the request that makes a lookup. Its users' other devices are exempt from the binding. */
    public ?Session $viewer = null;
    /** Whether concurrent changes are merged even if the setting `lock` is off. */
    public bool $alwaysMerges = false;
    public SessionLock $lock;
    private Lifetime $lifetime;
    /** The shortest TTL of the session and its linked sessions at the last read, unless it has changed since. */
    private ?int $ttlSeconds = null;
    private SessionWriter $writer;
    private LinkedLogins $linked;
    /** @var array<string> The linked sessions that the stored data names. */
    private array $storedLinks = [];
    private ?string $id = null;
    private string $data = '';
    private ?string $user = null;
    private bool $isEnded = false;
    /** Whether the id was already superseded at the first read, so that the request has seen none of the data. */
    private bool $wasSuperseded = false;
    /** Whether a later read found the session gone, so that a login missing from the data is not a logout. */
    private bool $wasLostAtRead = false;
    /** Whether the data is from before the wait, during which another request changed the id. */
    private bool $hasFormerData = false;
    /** A guest's former data after a rotation. A save then stores the request's own changes as a new session. */
    private ?string $guestData = null;
    /** The data that was read, after another request has beaten a rotation. A change can then no longer be stored. */
    private ?string $replacedData = null;
    private ?HoldfastException $failure = null;

    public function __construct(
        private Backend $backend,
        private Settings $settings,
        private Format $format,
        public Visitor $visitor,
    ) {
        $this->lock = new SessionLock($backend, $settings);
        $this->writer = new SessionWriter($backend, $settings, $format, $this->lock);
        $this->linked = new LinkedLogins($backend);
        $this->useLifetime(new Lifetime($settings));
    }

    public function useLifetime(Lifetime $lifetime): void
    {
        [$this->lifetime, $this->idle] = [$lifetime, $lifetime->idle];
    }

    /** Ids are no longer than PHP's own, because apps store them in columns of that size. */
    public static function generateId(): string
    {
        return bin2hex(random_bytes(16));
    }

    /** The id under which the session is stored, or null. No other id may be sent as a cookie. */
    public function id(): ?string
    {
        return $this->id;
    }

    public function data(): string
    {
        return $this->data;
    }

    public function user(): ?string
    {
        return $this->user;
    }

    /** Whether the session was superseded, or revoked during this request. Only a login stores anything then. */
    public function isEnded(): bool
    {
        return $this->isEnded;
    }

    public function hasFailed(): bool
    {
        return $this->failure !== null;
    }

    public function failure(): ?HoldfastException
    {
        return $this->failure;
    }

    /** The session's own user or, without one, the user of a linked login. */
    public function anyUser(): ?string
    {
        $linked = $this->id === null ? null : array_key_first($this->linked->ids);
        return $this->user ?? ($linked === null ? null : (string) $linked);
    }

    /** The id under which the user's index has this session, or null. */
    public function idFor(string $user): ?string
    {
        return $this->id === null || $user === $this->user ? $this->id : $this->linked->ids[$user] ?? null;
    }

    public function handleFor(string $user): ?string
    {
        $id = $this->idFor($user);
        return $id === null ? null : $this->backend->handle($id, $this->visitor->ip);
    }

    /**
     * Locks and reads the session. A request may do that again after `save()`.
     *
     * @return ?array<mixed> The session's values, or null if there is no usable session.
     */
    public function load(#[\SensitiveParameter] string $id): ?array
    {
        if ($this->isEnded || !preg_match('/^[!-~]{16,256}$/D', $id)) {
            return null;
        }
        return $this->attempt(function () use ($id): ?array {
            $open = fn (): Record|string
                => $this->isLookup ? $this->read($id) : $this->lock->open($id, $this->visitor->ip);
            $record = $open();
            if ($record === Backend::UNKNOWN && $this->adoption()->adopt($id)) {
                $record = $open();
            }
            $this->hasFormerData = $record instanceof Record && $record->isFormer;
            $values = $this->accept($id, $record, self::REREADS_MAX);
            if (is_array($values)) {
                return $values;
            }
            $wasStored = $this->id !== null;
            $this->forget($values === Backend::SUPERSEDED || $wasStored);
            [$this->wasSuperseded, $this->wasLostAtRead] = [$this->isEnded && !$wasStored, $wasStored];
            return null;
        });
    }

    /** Writes the data if it changed, and releases the lock. The id is used only if the session is new. */
    public function save(#[\SensitiveParameter] string $newId, string $data): void
    {
        $this->attempt(function () use ($newId, $data): void {
            if ($this->guestData !== null && $this->format instanceof NativeFormat) {
                // The former data may hold a login that the driver cannot see.
                $changes = $this->format->changes($data, $this->guestData);
                $changes === null || $this->create($newId, $changes, $this->options());
            } elseif ($this->id === null && $this->replacedData === null) {
                $this->isEnded || $this->create($newId, $data, $this->options());
            } elseif ($this->id === null || $this->hasFormerData) {
                $base = $this->replacedData ?? $this->data;
                $isLost = $data !== $base && $this->writer->isChange($data, $base);
                // A framework that always sends its cookie must not send this id.
                $this->forget(true);
                $isLost && $this->writer->fail('LOCKBUSY another request has given the session a new ID');
            } elseif ($data !== $this->data) {
                $this->update($data);
            }
        });
        $this->release();
        // Except in Laravel, a request reads again before it saves again.
        $this->writer->merges = $this->alwaysMerges;
    }

    /**
     * Indexes the logins besides that of the session's own user, and revokes those that have ended.
     *
     * @param list<string> $users Everyone who is logged in.
     * @param Closure(array<string>): void $save Saves the session with this value under `LinkedLogins::KEY`.
     */
    public function saveWithLogins(array $users, Closure $save): void
    {
        $users = array_values(array_diff($users, [$this->user]));
        foreach ($this->isEnded ? [] : array_unique(array_diff($users, array_keys($this->linked->ids))) as $user) {
            $this->attempt(fn () => $this->linked->add($user, $this->options($user)));
        }
        $save(array_intersect_key($this->linked->ids, array_flip($users)));
        if ($this->id !== null) {
            $this->linked->keepOnly($users);
            $this->storedLinks = $this->linked->ids;
            return;
        }
        // The session may live on under an id from another request, and revoking a linked session would end it.
        $stored = $this->isEnded ? array_keys(array_intersect_assoc($this->linked->ids, $this->storedLinks)) : [];
        $this->linked->keepOnly($this->wasLostAtRead ? $stored : array_intersect($stored, $users));
    }

    /**
     * Adds a login besides that of the session's own user.
     *
     * @throws SessionLimitException if the login is rejected.
     */
    public function linkLogin(string $user): void
    {
        if ($this->guestData !== null) {
            $this->forget(false);
        }
        if ($user !== $this->user && !$this->isEnded) {
            $this->attempt(fn () => $this->linked->add($user, $this->loginOptions($user)));
        }
    }

    /** Stores an empty session for a short time, so that the id is recognized when the browser sends it back. */
    public function reserve(#[\SensitiveParameter] string $newId): void
    {
        $options = ['IDLE' => [min($this->idle, self::PLACEHOLDER_IDLE_SECONDS)]] + $this->options();
        $this->attempt(fn (): bool => $this->isEnded || $this->create($newId, '', $options));
    }

    /**
     * Moves a stored session to a new id. If it was revoked in the meantime, it stays revoked. After a superseded id,
     * a later `save()` starts an anonymous session.
     */
    public function rotate(#[\SensitiveParameter] string $newId, ?string $data = null): void
    {
        if ($this->wasSuperseded) {
            $this->forget(false);
        }
        $this->attempt(function () use ($newId, $data): void {
            if ($this->id !== null && !$this->move($newId, $data, array_intersect_key($this->options(), ['IP' => 0]))) {
                $guestData = $this->hasFormerData && $this->anyUser() === null ? $this->data : null;
                $replacedData = $this->read($this->id) === Backend::SUPERSEDED ? $this->data : null;
                $this->forget(true);
                [$this->guestData, $this->replacedData] = [$guestData, $replacedData];
            }
        });
    }

    /**
     * Stores the session for a user under a new id.
     *
     * @param ?string $data Null leaves the request's data to `save()`, so that a failure cannot store the login without
     *     the changes that follow it, such as a "second factor pending" mark.
     * @param list<string> $users Everyone who is logged in afterward, if the session can hold several logins.
     * @return bool Whether the stored session was moved, rather than a new one created.
     * @throws SessionLimitException if the login is rejected. The session is unchanged then.
     */
    public function login(
        string $user,
        #[\SensitiveParameter] string $newId,
        ?string $data = null,
        array $users = [],
    ): bool {
        return $this->attempt(function () use ($user, $newId, $data, $users): bool {
            $options = $this->loginOptions($user);
            // Another user's identity must not stay in a session that this user's revocations cover.
            $data ??= ($this->user ?? $user) === $user ? null : '';
            $this->linked->remove($user);
            // The move takes the session out of its former user's index, where a revocation must still find it.
            if ($this->user !== $user && in_array($this->user, $users, true)) {
                $this->linked->add($this->user, $this->options($this->user));
            }
            $isMoved = $this->id !== null && $this->move($newId, $data, $options);
            if (!$isMoved) {
                $this->forget($this->isEnded || $this->id !== null);
                $this->create($newId, $data ?? '', $options);
            }
            [$this->user, $this->ttlSeconds] = [$user, null];
            return $isMoved;
        });
    }

    /** Revokes the session. A later `save()` starts an anonymous one. */
    public function destroy(): void
    {
        $this->attempt(function (): void {
            if ($this->hasFormerData && $this->anyUser() !== null) {
                $this->forget(true);
                $this->writer->fail('LOCKBUSY the session was not ended, as its id changed');
            }
            if ($this->id !== null) {
                $this->backend->destroy($this->id);
            }
            $this->forget($this->isEnded && !$this->wasSuperseded);
        });
        $this->idle = $this->lifetime->idle;
    }

    /** Revokes a session by its id, also if it is still in the fallback store. */
    public function destroyOther(#[\SensitiveParameter] string $id): void
    {
        $this->adoption()->discard($id);
        $this->backend->destroy($id);
    }

    public function expireAfter(int $seconds): void
    {
        if ($seconds < 1) {
            throw new \InvalidArgumentException("A session's lifetime must be at least 1 second.");
        }
        [$this->idle, $this->ttlSeconds] = [min(Lifetime::MAX, $seconds), null];
        [$absolute, $ip] = [$this->lifetime->renewal($this->idle), $this->visitor->ip];
        if ($this->id !== null) {
            $this->attempt(fn () => $this->backend->setTimeouts($this->id, $this->idle, $absolute, $ip));
        }
        if ($this->linked->ids !== []) {
            $this->attempt(fn () => $this->linked->setTimeouts($this->idle, $absolute, $ip));
        }
    }

    /** Call it if the response sends the cookie again, so that the session does not end before that cookie. */
    public function followCookie(): void
    {
        $isOwn = $this->id !== null && !$this->isLookup && !$this->hasFormerData;
        if ($isOwn && $this->ttlSeconds !== null && $this->lifetime->isOutdated($this->idle, $this->ttlSeconds)) {
            $this->expireAfter($this->idle);
        }
    }

    /** Releases the lock, if it is held. */
    public function release(): void
    {
        $this->lock->release();
    }

    /** After a failure, the stored session is unknown, so every later step fails too instead of writing to it. */
    private function attempt(#[\SensitiveParameter] Closure $step): mixed
    {
        if ($this->failure !== null) {
            throw $this->failure;
        }
        try {
            return $step();
        } catch (SessionLimitException $rejection) {
            throw $rejection;
        } catch (HoldfastException $failure) {
            $this->release();
            throw $this->failure = $failure;
        }
    }

    private function read(#[\SensitiveParameter] string $id): Record|string
    {
        if ($this->viewer?->anyUser() !== null) {
            $record = $this->backend->get($id, $this->visitor->ip, false, true);
            if (!$record instanceof Record || ($record->user !== null && $this->viewer->idFor($record->user))) {
                return $record;
            }
        }
        return $this->backend->get($id, $this->visitor->ip, !$this->isLookup, $this->ignoresBinding);
    }

    private function adoption(): Adoption
    {
        $options = fn (?string $user): array => $this->options($user);
        return new Adoption($this->backend, $this->settings, $this->format, $options);
    }

    private function startFrom(int $version): void
    {
        [$this->writer->version, $this->writer->merges] = [$version, $this->lock->isChecked() || $this->alwaysMerges];
    }

    /** @return array<mixed>|string The session's values, or the `Backend` constant that says why it is unusable. */
    private function accept(#[\SensitiveParameter] string $id, Record|string $record, int $rereads): array|string
    {
        if (!$record instanceof Record) {
            return $record;
        }
        $values = $record->data === '' ? [] : $this->format->decode($record->data);
        if ($values === null) {
            $this->settings->log("a session's data is unreadable. It was left unchanged, and a new session starts.");
            return Backend::REFUSED;
        }
        $this->linked->ids = array_filter((array) ($values[LinkedLogins::KEY] ?? []), 'is_string');
        $this->ttlSeconds = $record->ttlSeconds;
        $refusal = $this->linked->refusal(function (string $linkedId): Record|string {
            $link = $this->read($linkedId);
            $this->ttlSeconds = min($this->ttlSeconds, $link->ttlSeconds ?? $this->ttlSeconds);
            return $link;
        });
        if ($refusal !== null) {
            // Another request may have logged that user out since the read, and kept the session.
            $current = $this->read($id);
            $hasChanged = !$current instanceof Record || $current->version !== $record->version;
            if (!$hasChanged && $refusal !== Backend::BOUND_ELSEWHERE && !$this->isLookup) {
                $this->backend->destroy($id);
                $this->linked->keepOnly([]);
            }
            // Otherwise, saving this request's new session would revoke the linked sessions.
            $this->linked->ids = [];
            return $hasChanged && $rereads > 0 ? $this->accept($id, $current, $rereads - 1) : Backend::REFUSED;
        }
        $this->storedLinks = $this->linked->ids;
        if ($record->isMismatch) {
            $this->settings->log("a session that is bound to another address was used from {$this->visitor->ip}.");
        }
        [$this->id, $this->data, $this->user] = [$id, $record->data, $record->user];
        $this->startFrom($record->version);
        return $values;
    }

    /** @param array<string, list<string|int>> $options */
    private function create(#[\SensitiveParameter] string $id, string $data, array $options): bool
    {
        $this->isEnded = !$this->backend->create($id, $data, $options);
        if (!$this->isEnded) {
            [$this->id, $this->data, $this->guestData] = [$id, $data, null];
            $this->startFrom(1);
        }
        return !$this->isEnded;
    }

    private function update(string $data): void
    {
        if ($this->data === '' && $this->user === null) {
            // The session may be a placeholder from reserve().
            $this->backend->setTimeouts($this->id, $this->idle, null, $this->visitor->ip);
        }
        $read = fn (): Record|string => $this->read($this->id);
        try {
            $isStored = $this->writer->write($this->id, $data, $this->data, $read);
        } catch (SessionBusyException $error) {
            // The error response must not replace the cookie of a concurrent login.
            str_contains($error->getMessage(), ' a new ID') && $this->forget(true);
            throw $error;
        }
        $this->data = $data;
        $isStored || $this->forget(true);
    }

    /** @param array<string, list<string|int>> $options */
    private function move(#[\SensitiveParameter] string $newId, ?string $data, array $options): bool
    {
        $hasChanged = $data !== null && $data !== $this->data;
        $change = $hasChanged ? ['DATA' => [$data]] : [];
        // Another user gets none of the stored data, so only then does a concurrent change not matter.
        $keepsUser = in_array($this->user, [null, $options['USER'][0] ?? $this->user], true);
        if ($hasChanged && $keepsUser && $this->writer->merges) {
            $change['VERSION'] = [$this->writer->version];
        }
        try {
            if (!$this->backend->regenerate($this->id, $newId, $options + $change)) {
                return false;
            }
        } catch (HoldfastException $error) {
            // The save that follows merges the data.
            $error->errorCode() === 'CONFLICT' && $hasChanged || throw $error;
            return $this->move($newId, null, $options);
        }
        $this->lock->follow($this->id = $newId);
        if ($hasChanged) {
            $this->data = $data;
            $this->writer->version++;
        }
        return true;
    }

    private function forget(bool $isEnded): void
    {
        $this->release();
        [$this->id, $this->data, $this->user, $this->isEnded] = [null, '', null, $isEnded];
        $this->wasSuperseded = $this->wasLostAtRead = $this->hasFormerData = false;
        $this->guestData = $this->replacedData = $this->ttlSeconds = null;
    }

    /** @return array<string, list<string|int>> */
    private function loginOptions(string $user): array
    {
        $limit = $this->settings->limit;
        return $this->options($user) + ['LOGIN' => []]
            + ($limit === null ? [] : ['LIMIT' => [$limit, strtoupper($this->settings->limitPolicy)]]);
    }

    /** @return array<string, list<string|int>> */
    private function options(?string $user = null): array
    {
        $ip = $this->visitor->ip;
        $options = $this->lifetime->options($this->idle);
        $options += ['META' => [$this->visitor->meta($this->settings->hasRememberMe())]];
        $options += $ip === null ? [] : ['IP' => [$ip]];
        if ($user !== null && $this->settings->bind !== 'off' && $this->visitor->isRequest) {
            $options['BIND'] = [$ip ?? throw new HoldfastException(
                'The Holdfast setting "bind" needs the IP address of the client, but this request has none.'
            ), strtoupper($this->settings->bind)];
        }
        return $options + ($user === null ? [] : ['USER' => [$user]]);
    }
}
