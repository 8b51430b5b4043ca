<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Holdfast\Backend\Backend;
use Holdfast\Exception\RememberMeException;
use InvalidArgumentException;

/**
 * Device lists, revocation and failed logins. Laravel and Symfony inject it; plain PHP has `PhpSessions::start()`.
 *
 * A user is an id or the framework's user object. Methods that talk to the daemon throw
 * `Holdfast\Exception\UnavailableException` during an outage. A revocation ends the sessions and then throws
 * `RememberMeException` if the app has remember-me cookies without a hook that invalidates them.
 */
abstract class Sessions
{
    private ?string $revocationState = null;

    public function __construct(protected Backend $backend, protected Settings $settings)
    {
    }

    /**
     * Lists a user's sessions. The default is the current user, and a visitor who is not logged in has none.
     *
     * @return list<Device>
     */
    public function devices(int|string|object|null $user = null): array
    {
        $session = $this->session();
        $user = $user === null ? $session?->anyUser() : $this->nameOf($user);
        if ($user === null) {
            return [];
        }
        $current = $session?->handleFor($user);
        return array_map(static function (array $row) use ($current): Device {
            $agent = json_decode($row['meta'] ?? '', true)['userAgent'] ?? null;
            return new Device(
                $row['handle'],
                $row['ip'] ?: null,
                is_string($agent) ? $agent : null,
                (int) $row['created'],
                $row['seen'] === null ? null : (int) $row['seen'],
                $row['handle'] === $current,
            );
        }, $this->backend->sessionsOf($user));
    }

    /** Revokes one session of a user, by default of the current user. Returns whether it existed. */
    public function revoke(string $handle, int|string|object|null $user = null): bool
    {
        $user = $user === null ? $this->session()?->anyUser() : $this->nameOf($user);
        if ($user === null || !preg_match('/^[0-9a-f]{24}$/D', $handle)) {
            $this->revocationState = 'confirmed';
            return false;
        }
        $this->revocationState = null;
        $this->invalidateRememberTokens($user);
        $existed = $this->backend->kill($user, $handle, $this->revocationState);
        $this->requireHook();
        return $existed;
    }

    /** Revokes a user's sessions except the current one, and returns their number. The default is the current user. */
    public function logoutOthers(int|string|object|null $user = null): int
    {
        $session = $this->session();
        $user = $user === null ? $session?->anyUser() : $this->nameOf($user);
        if ($user === null) {
            $this->revocationState = 'confirmed';
            return 0;
        }
        return $this->logoutAll($user, $session?->idFor($user));
    }

    /** Revokes all of a user's sessions, and returns their number. */
    public function logoutEverywhere(int|string|object $user): int
    {
        return $this->logoutAll($this->nameOf($user), null);
    }

    /**
     * @internal Like `logoutOthers()`, for a revocation that the app did not request.
     *
     * @param bool $userExists A deleted user has no remember-me tokens, and the app's hook may fail to find that user.
     */
    public function revokeAutomatically(string $user, bool $userExists = true): void
    {
        $this->beginLogout($user, $userExists);
        if ($userExists && ($hook = $this->missingHook()) !== null) {
            // An exception would fail the app's own request, such as a password change.
            $this->settings->log(self::rememberMeAdvice($hook));
        }
        // Users are often deleted in bulk. But only the logout's marker bars an adoption, so it needs the replicas.
        $noWait = !$userExists && !$this->settings->adopts();
        $this->backend->logoutAll($user, $this->session()?->idFor($user), $this->revocationState, $noWait);
    }

    /**
     * Returns the state of this object's last `revoke()`, `logoutOthers()` or `logoutEverywhere()`: `confirmed`, or
     * `pending` if it is not yet safe from a failover. Returns null if there was none, or if it failed.
     */
    public function revocationState(): ?string
    {
        return $this->revocationState;
    }

    /**
     * Passes the revocations of all hosts to the callback, and blocks until the callback returns false. It is meant
     * for a worker process, and reconnects after an outage. An exception in the callback is logged.
     *
     * @param callable(RevocationEvent): mixed $callback
     */
    public function onRevocation(callable $callback): void
    {
        foreach ($this->backend->revocations() as $event) {
            try {
                if ($callback($event) === false) {
                    return;
                }
            } catch (\Throwable $error) {
                $this->settings->log('a revocation callback threw ' . $error::class . ': ' . $error->getMessage());
            }
        }
    }

    /** Counts a failed login, and returns the user's failures today (UTC). */
    public function countFailedLogin(int|string|object $user): int
    {
        // The name comes from a form, so it may be empty, "*" or longer than the daemon accepts.
        $name = substr($this->nameOf($user), 0, 256);
        return $name === '' || $name === '*' ? 0 : $this->backend->countFailedLogin($name, $this->visitor()->ip);
    }

    /** Sets the idle timeout and the cookie lifetime of the current session. */
    abstract public function expireAfter(int $seconds): void;

    /** Returns the current request's session, if there is one. */
    abstract protected function session(): ?Session;

    abstract protected function visitor(): Visitor;

    /** Returns the name under which the user's sessions are indexed. */
    protected function nameOf(int|string|object $user): string
    {
        return !is_object($user) || $user instanceof \Stringable
            ? (string) $user
            : throw new InvalidArgumentException('Cannot find the id of a ' . $user::class . '. Pass the id instead.');
    }

    /** Runs before sessions are revoked, so that no remember-me cookie can replace them. */
    protected function invalidateRememberTokens(string $user): void
    {
        $this->settings->onRevoke?->__invoke($user);
    }

    /** Names the hook that the app's remember-me cookies need, or returns null if none is missing. */
    protected function missingHook(): ?string
    {
        $isMissing = $this->settings->onRevoke === null && $this->settings->rememberCookies !== [];
        return $isMissing ? 'the setting "on_revoke"' : null;
    }

    private function requireHook(): void
    {
        if (($hook = $this->missingHook()) !== null) {
            $this->revocationState = null;
            throw new RememberMeException('The sessions were revoked, but ' . self::rememberMeAdvice($hook));
        }
    }

    private static function rememberMeAdvice(string $hook): string
    {
        return "a remember-me cookie can log a revoked device in again. Invalidate its token in $hook.";
    }

    private function logoutAll(string $user, #[\SensitiveParameter] ?string $exceptId): int
    {
        $this->beginLogout($user);
        $count = $this->backend->logoutAll($user, $exceptId, $this->revocationState);
        $this->requireHook();
        return $count;
    }

    private function beginLogout(string $user, bool $userExists = true): void
    {
        $this->revocationState = null;
        if ($user === '*') {
            throw new InvalidArgumentException('"*" is not a valid user: Holdfast would log out all users.');
        }
        if ($userExists) {
            $this->invalidateRememberTokens($user);
        }
    }
}
