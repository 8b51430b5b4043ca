<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Closure;
use Holdfast\LinkedLogins;
use Holdfast\PhpSerializer;
use Holdfast\Session;
use InvalidArgumentException;
use LogicException;
use Symfony\Component\HttpFoundation\Session\SessionBagInterface;
use Symfony\Component\HttpFoundation\Session\Storage\MetadataBag;
use Symfony\Component\HttpFoundation\Session\Storage\SessionStorageInterface;

/** Stores Symfony's session in Holdfast. It does not use PHP's global session, so it also works in tests and workers. */
final class Storage implements SessionStorageInterface
{
    /** Whether this request revoked the session, and whether it changed the session's lifetime. */
    public bool $wasDestroyed = false;
    public bool $hasNewLifetime = false;
    /** @internal Whether `login()` is about to change the id, so that the next `regenerate()` need not. */
    public bool $isLoginPending = false;
    private ?Session $session = null;
    private string $id = '';
    private bool $isStarted = false;
    private bool $isAbandoned = false;
    /** @var array<string, mixed> */
    private array $values = [];
    /** @var array<string, SessionBagInterface> */
    private array $bags = [];
    /** @var array<string, string> The security tokens as of the last read or login. */
    private array $knownTokens = [];

    /** @param Closure(): Session $newSession */
    public function __construct(
        private Closure $newSession,
        private string $name,
        private MetadataBag $metadata,
        private ?int $cookieLifetime = null,
    ) {
    }

    public function start(): bool
    {
        if ($this->isStarted) {
            return true;
        }
        $isFirst = $this->session === null;
        $session = $this->session();
        $values = !$this->isAbandoned && ($isFirst || $session->id() !== null || $session->hasFailed())
            ? $session->load($this->id)
            : null;
        if ($values === null && !$session->isEnded()) {
            $this->id = Session::generateId();
        }
        if ($values !== null) {
            $this->knownTokens = SymfonyFormat::tokensOf($values);
            $session->idle = $values[Session::LIFETIME_KEY] ?? $session->idle;
        }
        $this->initialize($values ?? []);
        return true;
    }

    public function isStarted(): bool
    {
        return $this->isStarted;
    }

    public function getId(): string
    {
        return $this->id;
    }

    public function setId(#[\SensitiveParameter] string $id): void
    {
        if ($this->isStarted) {
            throw new LogicException('Cannot change the id of a session that has started.');
        }
        // The response must still update the cookie if the app only looks at another session.
        $cookieChanges = [$this->wasDestroyed, $this->hasNewLifetime];
        $this->reset();
        $this->id = $id;
        [$this->wasDestroyed, $this->hasNewLifetime] = $cookieChanges;
    }

    public function getName(): string
    {
        return $this->name;
    }

    public function setName(string $name): void
    {
        $this->name = $name;
    }

    /** The old id always stops working, whatever `$destroy` says. */
    public function regenerate(bool $destroy = false, ?int $lifetime = null): bool
    {
        $this->start();
        if (!$this->isLoginPending) {
            $this->session()->rotate($id = Session::generateId());
            $this->id = $id;
        }
        $this->isLoginPending = false;
        if ($destroy) {
            $this->metadata->stampNew($lifetime ?? $this->cookieLifetime);
        }
        if ($lifetime > 0) {
            $this->expireAfter($lifetime);
        }
        $this->session()->followCookie();
        return true;
    }

    public function save(): void
    {
        if (!$this->isStarted) {
            return;
        }
        try {
            $this->isAbandoned || $this->write();
        } finally {
            $this->isStarted = false;
        }
    }

    public function clear(): void
    {
        $this->endSession();
        foreach ($this->bags as $bag) {
            $bag->clear();
        }
        $this->initialize([]);
    }

    public function getBag(string $name): SessionBagInterface
    {
        $bag = $this->bags[$name] ?? throw new InvalidArgumentException("The session bag \"$name\" is not registered.");
        $this->start();
        return $bag;
    }

    public function registerBag(SessionBagInterface $bag): void
    {
        if ($this->isStarted) {
            throw new LogicException('Cannot register a bag after the session has started.');
        }
        $this->bags[$bag->getName()] = $bag;
    }

    public function getMetadataBag(): MetadataBag
    {
        return $this->metadata;
    }

    /** @internal Null if the request has not used the session. */
    public function usedSession(): ?Session
    {
        return $this->session;
    }

    /** @internal */
    public function login(string $user): void
    {
        $this->start();
        [$id, $this->isLoginPending] = [Session::generateId(), false];
        $tokens = SymfonyFormat::tokensOf($this->values);
        if (!$this->session()->login($user, $id, null, SymfonyFormat::usersOf($tokens))) {
            // The session was revoked during this request, which also ends the logins of other firewalls.
            foreach (array_intersect_key($tokens, $this->knownTokens) as $key => $token) {
                $users = SymfonyFormat::usersOf([$token]);
                if ($users !== [$user] && $users === SymfonyFormat::usersOf([$this->knownTokens[$key]])) {
                    unset($this->values[SymfonyFormat::ATTRIBUTES][$key]);
                }
            }
        }
        $this->id = $id;
        $this->knownTokens = SymfonyFormat::tokensOf($this->values);
    }

    /** @internal Revokes the stored session. Values that remain are saved as an anonymous session. */
    public function endSession(): void
    {
        $this->start();
        $isStored = $this->session()->id() !== null;
        $this->session()->destroy();
        unset($this->values[Session::LIFETIME_KEY]);
        [$this->id, $this->knownTokens] = [Session::generateId(), []];
        $this->wasDestroyed = $this->wasDestroyed || $isStored;
    }

    /** @internal */
    public function expireAfter(int $seconds): void
    {
        $this->start();
        $this->session()->expireAfter($seconds);
        [$this->values[Session::LIFETIME_KEY], $this->hasNewLifetime] = [$seconds, true];
    }

    /** @internal The lifetime that the app has set for this session. */
    public function lifetime(): ?int
    {
        return $this->values[Session::LIFETIME_KEY] ?? null;
    }

    /** @internal After a failure, lets the error page use the session without reaching Holdfast. */
    public function abandon(): void
    {
        $this->isAbandoned = true;
    }

    /** @internal Forgets the request, for a worker that reuses this object. */
    public function reset(): void
    {
        $this->session?->release();
        [$this->session, $this->id, $this->knownTokens] = [null, '', []];
        $this->isStarted = $this->isAbandoned = $this->wasDestroyed = $this->hasNewLifetime = false;
        $this->isLoginPending = false;
    }

    private function session(): Session
    {
        return $this->session ??= ($this->newSession)();
    }

    private function write(): void
    {
        $this->followTokens();
        $tokens = SymfonyFormat::tokensOf($this->values);
        // A single token is that of the session's own user.
        $users = count($tokens) > 1 ? SymfonyFormat::usersOf($tokens) : [];
        $this->session()->saveWithLogins($users, function (array $ids): void {
            $this->values[LinkedLogins::KEY] = $ids;
            $this->writeValues();
        });
    }

    private function writeValues(): void
    {
        $values = array_filter($this->values, static fn (mixed $value): bool => $value !== []);
        $isEmpty = !array_diff_key($values, [$this->metadata->getStorageKey() => 0, Session::LIFETIME_KEY => 0]);
        if (!$isEmpty || $this->session()->id() !== null) {
            $this->session()->save($this->id, PhpSerializer::encode($values));
        }
    }

    /** Notices logins and logouts that have no event, such as a token that the app set or Symfony discarded. */
    private function followTokens(): void
    {
        $tokens = SymfonyFormat::tokensOf($this->values);
        if ($tokens === $this->knownTokens) {
            return;
        }
        [$users, $before] = [SymfonyFormat::usersOf($tokens), SymfonyFormat::usersOf($this->knownTokens)];
        [$owner, $newUser] = [$this->session()->user(), current(array_diff($users, $before))];
        if ($newUser !== false) {
            $this->login($newUser);
        } elseif ($owner !== null && !in_array($owner, $users, true)) {
            $this->endSession();
            // Another firewall's login could not be revoked in an anonymous session.
            foreach (array_keys($tokens) as $key) {
                unset($this->values[SymfonyFormat::ATTRIBUTES][$key]);
            }
        }
    }

    /** @param array<string, mixed> $values */
    private function initialize(array $values): void
    {
        $this->values = $values;
        foreach ([...array_values($this->bags), $this->metadata] as $bag) {
            $key = $bag->getStorageKey();
            $this->values[$key] = is_array($values[$key] ?? null) ? $values[$key] : [];
            $bag->initialize($this->values[$key]);
        }
        if (!isset($values[$this->metadata->getStorageKey()])) {
            // The bag's default is PHP's own setting, to which only Symfony's native storage applies the option.
            $this->metadata->stampNew($this->cookieLifetime);
        }
        $this->isStarted = true;
    }
}
