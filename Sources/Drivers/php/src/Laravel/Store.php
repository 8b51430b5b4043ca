<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\CookieDefaults;
use Holdfast\Lifetime;
use Holdfast\LinkedLogins;
use Holdfast\Session;
use Holdfast\SharedCaches;
use Holdfast\Visitor;
use Illuminate\Contracts\Encryption\Encrypter;
use Illuminate\Http\Request;
use Illuminate\Session\Store as BaseStore;
use Symfony\Component\HttpFoundation\Cookie;
use Symfony\Component\HttpFoundation\Response;

/**
 * Laravel's session, with id rotation, login and clearing carried out in Holdfast.
 *
 * Octane reuses this object, and calls flush() and regenerate() between requests. Those calls must not touch the
 * previous visitor's session, so they reach Holdfast only while a request is open.
 *
 * @property Handler $handler
 */
final class Store extends BaseStore
{
    private ?Request $request = null;
    /** The nesting depth of the open request. */
    private int $depth = 1;
    /** @var list<string> The ids that this session has had in the open request. */
    private array $formerIds = [];
    /** @var array<string, array{?Session, ?string, bool}> The state of each id that the open request has left. */
    private array $suspended = [];
    private bool $isCopy = false;
    /** Whether the attributes are newer than anything under the id, so that `start()` must not read. */
    private bool $isNew = true;
    /** The user that the data named when it was read, or at the last login or logout. */
    private ?string $knownUser = null;
    /** Whether a login has just issued the id, and nothing has asked for it yet. */
    private bool $isIdSecret = false;
    private mixed $configuredMinutes = null;

    public function __construct(string $name, Handler $handler)
    {
        $this->handler = $handler;
        parent::__construct($name, $handler, null, $handler->format->serialization);
    }

    /** A copy is not the visitor's session, so clearing it or changing its id must not affect the original. */
    public function __clone()
    {
        [$this->handler, $this->request, $this->isCopy] = [clone $this->handler, null, true];
        $this->suspended = [];
    }

    public function getId(): string
    {
        $this->isIdSecret = false;
        return parent::getId();
    }

    public function setId($id): void
    {
        $this->isIdSecret = false;
        if ($this->request !== null && $id === $this->id) {
            return;
        }
        if ($this->isSubRequest() && (!$this->isValidId($id) || in_array($id, $this->formerIds, true))) {
            // Laravel would copy the attributes to that id, and a copied login could outlive a revocation.
            $this->isNew = true;
            return;
        }
        $this->isCopy || $this->handler->close();
        if ($this->request !== null) {
            // If the app returns to this id, its login must not count as a new one, which would undo a revocation.
            $this->suspended[$this->id] = [$this->handler->session, $this->knownUser, $this->isNew];
        }
        parent::setId($id);
        [$this->handler->id, $this->formerIds] = [$this->id, []];
        [$this->handler->session, $this->knownUser, $this->isNew]
            = $this->suspended[$this->id] ?? [null, null, $this->id !== $id];
        unset($this->suspended[$this->id]);
    }

    public function setRequestOnHandler($request): void
    {
        if (!$this->isSubRequest()) {
            [$this->request, $this->depth] = [$request, Nesting::depth()];
        }
    }

    /** As in Laravel's EncryptedStore. Returns null unless `session.encrypt` is on. */
    public function getEncrypter(): ?Encrypter
    {
        return $this->handler->format->encrypter;
    }

    public function migrate($destroy = false): bool
    {
        if ($this->request === null) {
            return parent::migrate($destroy);
        }
        // A guard calls this before its login event, and apps call it again afterward. The login's id serves both.
        if ($this->isIdSecret || $this->isLoginPending()) {
            return true;
        }
        $id = $this->generateSessionId();
        $this->session()->rotate($id);
        $this->useId($id);
        return true;
    }

    public function flush(): void
    {
        parent::flush();
        if ($this->request !== null) {
            $this->endSession();
        }
    }

    public function save(): void
    {
        if ($this->handler->session === null && !$this->isNew) {
            // The app has called setId() without start(), and the id may already have a session.
            $this->knownUser = $this->handler->format->userOf($this->session()->load($this->id) ?? []);
        }
        [$session, $cookieId, $isSaved] = [$this->session(), $this->id, false];
        try {
            // The app may have changed the guard's key or the configured lifetime directly.
            $user = $this->handler->format->userOf($this->attributes);
            if ($user !== $this->knownUser) {
                $user === null ? $this->endSession() : $this->login($user);
            }
            if (config('session.lifetime') !== $this->configuredMinutes) {
                $this->expireAfter(self::configuredSeconds());
            }
            // Laravel sends the cookie with every response.
            $session->followCookie();
            $session->saveWithLogins($this->handler->format->loginsOf($this->attributes), function (array $ids): void {
                $ids === [] ? $this->forget(LinkedLogins::KEY) : $this->put(LinkedLogins::KEY, $ids);
                parent::save();
            });
            [$this->isNew, $isSaved] = [false, true];
        } finally {
            // The middleware has already set its cookie, on a response that an exception discards.
            if ($this->request !== null && $session->id() !== null && (!$isSaved || $this->id !== $cookieId)) {
                $minutes = config('session.expire_on_close') ? 0 : (int) ceil(self::configuredSeconds() / 60);
                $isHttpOnly = config('session.http_only', true);
                $cookie = cookie($this->name, $this->id, $minutes, null, null, null, $isHttpOnly);
                // Laravel's cookie jar does not know this setting, and nor do older versions of the framework.
                $isPartitioned = config('session.partitioned') && method_exists($cookie, 'withPartitioned');
                cookie()->queue($isPartitioned ? $cookie->withPartitioned() : $cookie);
            }
        }
    }

    /** @internal */
    public function session(): Session
    {
        if ($this->handler->session === null) {
            $visitor = new Visitor($this->request?->ip(), $this->request?->userAgent(), $this->request !== null);
            $this->handler->session = $this->isCopy && $this->request === null
                ? $this->handler->newLookup()
                : $this->handler->newSession($visitor);
            $this->request === null || LockSession::apply($this->request, $this->handler->session->lock);
            $this->configuredMinutes = config('session.lifetime');
            $this->resetIdleTimeout();
        }
        return $this->handler->session;
    }

    /** @internal */
    public function login(string $user): void
    {
        $id = $this->generateSessionId();
        $isMoved = $this->session()->login($user, $id, null, $this->handler->format->loginsOf($this->attributes));
        if (!$isMoved && $this->knownUser !== $user) {
            $this->forgetUser($this->knownUser);
        }
        $this->knownUser = $this->handler->format->userOf($this->attributes);
        $this->useId($id);
        $this->isIdSecret = true;
    }

    /** @internal Revokes the stored session. Attributes that remain are saved as an anonymous session. */
    public function endSession(): void
    {
        $this->session()->destroy();
        $this->forgetUser($this->knownUser);
        $this->forget(Session::LIFETIME_KEY);
        $this->resetIdleTimeout();
        $this->knownUser = null;
        $this->useId($this->generateSessionId());
    }

    /** @internal Ends the user's logins in this session, and keeps the other attributes. */
    public function logOut(string $user): void
    {
        $user === $this->knownUser ? $this->endSession() : $this->forgetUser($user);
    }

    /** @internal */
    public function expireAfter(int $seconds): void
    {
        if ($this->get(Session::LIFETIME_KEY) !== $seconds) {
            $this->session()->expireAfter($seconds);
            $this->put(Session::LIFETIME_KEY, $seconds);
        }
    }

    /** @internal Whether the session middleware is handling a request. */
    public function isOpen(): bool
    {
        return $this->request !== null;
    }

    /** @internal Releases the lock. A streamed body or a terminating callback cannot take it again. */
    public function closeRequest(): void
    {
        [$this->request, $this->suspended] = [null, []];
        $this->handler->close();
        if ($this->handler->session !== null) {
            $this->handler->session->lock->locks = false;
        }
    }

    /** @internal Releases the lock, and makes the response's cookie agree with what is stored. */
    public function finishRequest(Response $response): void
    {
        if (Nesting::depth() > $this->depth) {
            return;
        }
        $isHttps = $this->request?->isSecure()
            || CookieDefaults::isForwardedHttps($this->request?->headers->get('X-Forwarded-Proto'));
        $this->closeRequest();
        $lifetime = $this->get(Session::LIFETIME_KEY);
        foreach ($response->headers->getCookies() as $cookie) {
            if ($cookie->getName() !== $this->name) {
                continue;
            }
            if (!$cookie->isCleared() && $this->handler->session?->id() === null) {
                $response->headers->removeCookie($this->name, $cookie->getPath(), $cookie->getDomain());
                continue;
            }
            if (!$cookie->isCleared() && is_int($lifetime)) {
                $cookie = $cookie->withExpires(time() + $lifetime);
            }
            $response->headers->setCookie($this->withDefaults($cookie, $isHttps));
            SharedCaches::exclude($response);
        }
    }

    /** @return array<mixed> */
    protected function readFromHandler(): array
    {
        $session = $this->session();
        if ($this->isNew) {
            return [];
        }
        $values = parent::readFromHandler();
        if ($session->id() !== null) {
            $this->knownUser = $this->handler->format->userOf($values);
            $session->idle = $values[Session::LIFETIME_KEY] ?? $session->idle;
        } elseif (!$session->isEnded()) {
            $this->useId($this->generateSessionId());
        }
        return $values;
    }

    /** Laravel's own default for `http_only` is already true. */
    private function withDefaults(Cookie $cookie, bool $isHttps): Cookie
    {
        if (!$this->handler->settings->cookieDefaults) {
            return $cookie;
        }
        $cookie = $isHttps && config('session.secure') === null ? $cookie->withSecure(true) : $cookie;
        return $cookie->withSameSite($cookie->getSameSite() ?? Cookie::SAMESITE_LAX);
    }

    /** Whether `migrate()` was called by the main guard for a new user, whom the event or else `save()` logs in. */
    private function isLoginPending(): bool
    {
        $frames = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 4);
        return in_array('updateSession', array_column($frames, 'function'), true)
            && !in_array($this->handler->format->userOf($this->attributes), [null, $this->knownUser], true);
    }

    private function isSubRequest(): bool
    {
        return $this->request !== null && (Nesting::depth() > $this->depth || Nesting::repeatsMiddleware());
    }

    private function useId(#[\SensitiveParameter] string $id): void
    {
        $this->formerIds[] = $this->id;
        $this->id = $this->handler->id = $id;
        $this->isNew = true;
        if ($this->request !== null) {
            cookie()->unqueue($this->name);
        }
    }

    /** The session that indexed this user has ended, so another guard must not carry the login into a new one. */
    private function forgetUser(?string $user): void
    {
        foreach ($this->attributes as $key => $value) {
            if ($this->handler->format->loginsOf([$key => $value]) === [$user]) {
                unset($this->attributes[$key]);
            }
        }
    }

    private function resetIdleTimeout(): void
    {
        $seconds = self::configuredSeconds();
        $this->session()->useLifetime(new Lifetime($this->handler->settings, $seconds, $seconds));
    }

    private static function configuredSeconds(): int
    {
        return max(1, (int) (60 * config('session.lifetime', 120)));
    }
}
