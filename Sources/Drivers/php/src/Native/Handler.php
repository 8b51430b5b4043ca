<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Native;

use Holdfast\Backend\Backend;
use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionLimitException;
use Holdfast\Lifetime;
use Holdfast\PhpSerializer;
use Holdfast\Session;
use Holdfast\Settings;
use Holdfast\Visitor;

/**
 * Translates the calls of PHP's session extension into the session lifecycle.
 *
 * A rotation moves the stored session to a new id immediately. So a session is never re-created, and a revocation is
 * never undone.
 *
 * @internal
 */
final class Handler implements \SessionHandlerInterface, \SessionIdInterface, \SessionUpdateTimestampHandlerInterface
{
    private ?Session $session = null;
    /** The id that PHP currently uses. */
    private ?string $phpId = null;
    /** An id that is or was stored, and so cannot be given to a new session. */
    private ?string $usedId = null;
    /** The id that validateId() has loaded for the read() that follows. */
    private ?string $validatedId = null;
    /** The last result of create_sid(), which needs no lookup until it has been written. */
    private ?string $createdId = null;
    /** The id for the next create_sid(). */
    private ?string $nextId = null;
    /** The last id that this request knew to be stored. */
    private ?string $storedId = null;
    /** An id that the app has logged out. A session that starts afterward gets a new one, even if it is superseded. */
    private ?string $destroyedId = null;
    /** @var ?array{string, string, mixed} PHP's id, its replacement after a write, and that request's start time. */
    private ?array $replacement = null;
    /** The id from the last rotation or login, which has superseded the browser's id. */
    private ?string $movedId = null;
    /** The browser's id, once that session has been destroyed and there is no newer cookie left to protect. */
    private mixed $staleCookie = null;
    /** The user as of the last read or login, and the user as of now. */
    private ?string $knownUser = null;
    private ?string $owner = null;
    /** The session's id after a login or logout whose cookie had to be sent before the save. */
    private ?string $promisedId = null;
    private ?SessionLimitException $rejection = null;
    private bool $isAnnouncing = false;
    private bool $hasNewLifetime = false;

    /** @param ?string $userKey The session key that names the user. Without it, the app calls login(). */
    public function __construct(private Backend $backend, private Settings $settings, private ?string $userKey)
    {
    }

    public function open(string $path, string $name): bool
    {
        if (!filter_var(ini_get('session.use_strict_mode'), FILTER_VALIDATE_BOOL)) {
            // PHP would store a login under an id that the browser chose.
            throw new \LogicException('Holdfast needs session.use_strict_mode. Remove the setting that disables it.');
        }
        return true;
    }

    // phpcs:ignore PSR1.Methods.CamelCapsMethodName.NotCamelCaps
    public function create_sid(): string
    {
        [$id, $this->nextId] = [$this->nextId, null];
        return $id ?? $this->createdId = Session::generateId();
    }

    public function validateId(#[\SensitiveParameter] string $id): bool
    {
        // These two functions ask whether a new id collides, while the current session stays open.
        if (Caller::isFunction('session_regenerate_id') || Caller::isFunction('session_create_id')) {
            return false;
        }
        if ($id === $this->destroyedId) {
            return false;
        }
        // A worker reuses the handler, and a later request with the old id must not learn the new one.
        if ($id === ($this->replacement[0] ?? null) && $this->replacement[2] === self::requestTime()) {
            $this->nextId = $this->replacement[1];
            return false;
        }
        try {
            $this->load($id);
        } catch (HoldfastException) {
            // False would replace the visitor's cookie. read() throws the exception again.
        }
        $this->validatedId = $id;
        $isProtected = $this->session->isEnded() && $id !== $this->staleCookie;
        return $this->session->id() !== null || $isProtected || $this->session->hasFailed();
    }

    public function read(#[\SensitiveParameter] string $id): string
    {
        [$isLoaded, $this->validatedId, $this->phpId] = [$this->validatedId === $id, null, $id];
        if (Caller::isFunction('session_regenerate_id')) {
            return '';
        }
        try {
            if (!$isLoaded) {
                $this->load($id);
            } elseif ($this->session->hasFailed()) {
                $this->session->load($id);
            }
        } catch (HoldfastException $error) {
            $this->finish();
            throw $error;
        }
        return $this->session->data();
    }

    public function write(#[\SensitiveParameter] string $id, string $data): bool
    {
        if (Caller::isFunction('session_regenerate_id')) {
            return $this->destroy($id);
        }
        try {
            $this->store($id, $data);
        } catch (SessionLimitException $rejection) {
            throw $this->rejection = $rejection;
        } finally {
            // PHP does not call close() after an exception.
            $this->finish();
        }
        return true;
    }

    public function updateTimestamp(#[\SensitiveParameter] string $id, string $data): bool
    {
        return $this->write($id, $data);
    }

    public function destroy(#[\SensitiveParameter] string $id): bool
    {
        $session = $this->session();
        if ($this->isAnnouncing) {
            return true;
        }
        if (Caller::isRotating()) {
            $session->rotate($this->movedId = Session::generateId());
            $this->announceNext($session->id());
        } elseif ($id === $this->phpId || $id === $session->id()) {
            $this->endSession();
            $this->knownUser = $this->owner = $this->storedId = $this->replacement = null;
            $this->destroyedId = $id;
        } else {
            $session->destroyOther($id);
        }
        return true;
    }

    public function close(): bool
    {
        if (!Caller::isFunction('session_regenerate_id')) {
            $this->finish();
        }
        return true;
    }

    public function gc(int $seconds): int
    {
        return 0;
    }

    public function session(): Session
    {
        return $this->session ?? $this->begin();
    }

    /** Why the current session could not be read or saved. */
    public function failure(): ?HoldfastException
    {
        return $this->session?->failure() ?? $this->rejection;
    }

    /**
     * Applies a changed user key before the headers are sent, because its cookie cannot follow them. The new id is
     * stored and locked first, so that the browser's next request waits for the save, which stores `$_SESSION`.
     */
    public function announceUserChange(): void
    {
        // $_SESSION is incomplete until session_start() returns.
        if ($this->userKey === null || $this->failure() !== null || Caller::isFunction('session_start')) {
            return;
        }
        $owner = $this->userOf($_SESSION ?? [], $this->knownUser);
        if ($owner === $this->knownUser) {
            return;
        }
        [$session, $phpId] = [$this->session(), session_id()];
        $id = $phpId === $this->usedId ? Session::generateId() : $phpId;
        if ($owner === null) {
            $this->endSession();
            $session->reserve($id);
        }
        try {
            $isMoved = $owner !== null && $session->login($owner, $this->movedId = $id);
        } catch (SessionLimitException $rejection) {
            throw $this->rejection = $rejection;
        }
        // Only a session that was moved still has its lock.
        $isMoved || $session->load($id);
        Cookie::withdraw($this->promisedId ?? $phpId);
        [$this->knownUser, $this->usedId, $this->promisedId] = [$owner, $phpId, $id];
        $this->replacement = $id === $phpId ? $this->replacement : [$phpId, $id, self::requestTime()];
        $session->id() === null || Cookie::send($id, $_SESSION[Session::LIFETIME_KEY] ?? null);
    }

    /** Gives the session to the user, and makes PHP adopt the new id. The next write stores `$_SESSION`. */
    public function login(int|string $user): void
    {
        try {
            self::requireHeaders();
            if (session_status() !== PHP_SESSION_ACTIVE) {
                throw new \LogicException('Cannot log in without an active session. Call session_start() first.');
            }
            $this->session()->login((string) $user, $this->movedId = Session::generateId());
        } catch (\Throwable $error) {
            if ($this->userKey !== null) {
                unset($_SESSION[$this->userKey]);
            }
            throw $error;
        }
        if ($this->userKey !== null) {
            $_SESSION[$this->userKey] = $user;
        }
        $this->knownUser = $this->owner = (string) $user;
        $this->announceNext($this->session->id());
        $this->isAnnouncing = true;
        try {
            session_regenerate_id(true);
        } finally {
            [$this->isAnnouncing, $this->nextId] = [false, null];
        }
    }

    public function expireAfter(int $seconds): void
    {
        $this->session()->expireAfter($seconds);
        [$_SESSION[Session::LIFETIME_KEY], $this->hasNewLifetime] = [$seconds, true];
    }

    public function visitor(): Visitor
    {
        $ip = $this->settings->clientIp ?? $_SERVER['REMOTE_ADDR'] ?? null;
        return new Visitor($ip, $_SERVER['HTTP_USER_AGENT'] ?? null, $ip !== null || PHP_SAPI !== 'cli');
    }

    private function begin(): Session
    {
        $this->session?->release();
        $this->usedId = $this->knownUser = $this->owner = $this->promisedId = $this->rejection = null;
        $format = new NativeFormat($this->userKey, !PhpSerializer::isSupported(), $this->settings);
        $this->session = new Session($this->backend, $this->settings, $format, $this->visitor());
        // The app can change its lifetimes until the session starts.
        $this->session->useLifetime(Lifetime::ofPhp($this->settings));
        // Apps are written for PHP's own handler, which locks.
        $this->session->lock->choose($this->settings->lock ?? true);
        $path = rawurldecode(explode('?', $_SERVER['REQUEST_URI'] ?? '', 2)[0]);
        $this->session->lock->serve($_SERVER['REQUEST_METHOD'] ?? 'CLI', $path, $_SERVER['SCRIPT_NAME'] ?? '');
        // Even a long-lived worker has to close PHP's session before its next request.
        $this->session->lock->isRenewed = true;
        $this->session->lock->isReleasedByPhp = true;
        return $this->session;
    }

    private function load(#[\SensitiveParameter] string $id): void
    {
        $session = $this->begin();
        // In a worker, any other id is the previous visitor's, and finish() must not send it after a failure.
        $this->storedId = $id === $this->storedId ? $id : null;
        [$isNew, $this->createdId] = [$id === $this->createdId, null];
        $values = $isNew ? null : $session->load($id);
        $this->usedId = $values !== null || $session->isEnded() ? $id : null;
        // Objects are not instantiated here, so only Holdfast can name such a user.
        $isUnnamed = $this->userKey === null || is_object($values[$this->userKey] ?? null);
        $this->owner = $isUnnamed ? $session->user() : $this->userOf($values ?? [], $session->user());
        $this->knownUser = $this->owner;
        $session->idle = $values[Session::LIFETIME_KEY] ?? $session->idle;
    }

    private function store(#[\SensitiveParameter] string $id, string $data): void
    {
        [$session, $this->phpId, $this->createdId] = [$this->session(), $id, null];
        $owner = $this->userKey === null ? $this->owner : $this->userOf($_SESSION, $this->knownUser);
        if ($this->userKey === null && $_SESSION === [] && !self::isEmpty($session->data())) {
            // Whichever key held the login is gone.
            $owner = $this->owner = null;
        }
        if ($owner !== $this->knownUser && $this->rejection !== null && headers_sent()) {
            // The response has already reported the rejection.
            throw $this->rejection;
        }
        if ($id === $this->usedId && $owner !== $this->knownUser) {
            $owner === null || self::requireHeaders();
            $this->replacement = [$id, $id = Session::generateId(), self::requestTime()];
        } elseif ($id === $this->usedId) {
            $id = $this->promisedId ?? $id;
        }
        if ($owner !== $this->knownUser) {
            $owner === null ? $this->endSession() : $session->login($owner, $this->movedId = $id, $data);
            $this->knownUser = $owner;
        }
        if ($session->id() !== null && $session->id() !== $id) {
            $session->rotate($this->movedId = $id, $data);
        }
        if ($session->id() !== null || !self::isEmpty($data)) {
            Cookie::carries($id) && $session->followCookie();
            $session->save($id, $data);
            $this->usedId = $id;
        } elseif (headers_sent() && Cookie::carries($id)) {
            // An unknown id would get a new cookie with every page, which could replace that of a concurrent login.
            $session->reserve($id);
        }
    }

    private function endSession(): void
    {
        $wasMoved = $this->movedId !== null && $this->movedId === $this->session()->id();
        $this->session()->destroy();
        $this->staleCookie = $wasMoved ? $_COOKIE[ini_get('session.name')] ?? null : $this->staleCookie;
    }

    /** Releases the lock, and makes the response's cookie agree with what is stored. */
    private function finish(): void
    {
        $session = $this->session();
        $session->release();
        if ($this->phpId === null) {
            return;
        }
        $id = $this->storedId = $session->id() ?? ($session->hasFailed() ? $this->storedId : null);
        if ($id !== $this->phpId) {
            Cookie::withdraw($this->phpId);
        }
        if ($this->promisedId !== null && $id !== $this->promisedId) {
            Cookie::withdraw($this->promisedId);
        }
        if ($id === null && !$session->hasFailed() && $this->staleCookie === ($_COOKIE[session_name()] ?? false)) {
            // With its superseded id, the browser's next requests could store nothing.
            Cookie::delete(session_name());
        }
        $lifetime = $_SESSION[Session::LIFETIME_KEY] ?? null;
        if ($id !== null && ($id !== $this->phpId || $this->hasNewLifetime || $lifetime && Cookie::carries($id))) {
            Cookie::send($id, $lifetime);
        }
        headers_sent() || Cookie::keepPrivate();
    }

    private function announceNext(?string $id): void
    {
        $this->promisedId === null || Cookie::withdraw($this->promisedId);
        [$this->nextId, $this->promisedId] = [$id, null];
        $this->usedId = $id ?? $this->usedId;
    }

    /** @param array<mixed> $values */
    private function userOf(array $values, ?string $owner): ?string
    {
        return (new NativeFormat($this->userKey, false, $this->settings))->userOf($values, $owner);
    }

    private static function isEmpty(string $data): bool
    {
        return in_array($data, ['', 'a:0:{}'], true);
    }

    private static function requestTime(): mixed
    {
        return $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
    }

    private static function requireHeaders(): void
    {
        if (headers_sent($file, $line)) {
            throw new HoldfastException("Cannot log in after output has started at $file:$line. Log in earlier.");
        }
    }
}
