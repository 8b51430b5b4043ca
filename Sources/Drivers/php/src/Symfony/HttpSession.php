<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Closure;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Session\Session;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;

/** Symfony's session, except that `clear()` and `invalidate()` also revoke the id and end the login. */
final class HttpSession extends Session
{
    public function __construct(
        public Storage $holdfast,
        private ?TokenStorageInterface $tokens = null,
        ?Closure $usageReporter = null,
    ) {
        parent::__construct($holdfast, null, null, $usageReporter);
    }

    /** @internal Returns the request's storage, if it is this package's. With `$isUsed`, none is created. */
    public static function storageOf(?Request $request, bool $isUsed = false): ?Storage
    {
        $session = $request?->hasSession($isUsed) ? $request->getSession() : null;
        return $session instanceof self ? $session->holdfast : null;
    }

    public function clear(): void
    {
        parent::clear();
        $this->holdfast->endSession();
        // The firewall would otherwise write the token into the new session.
        $this->tokens?->setToken(null);
    }

    public function invalidate(?int $lifetime = null): bool
    {
        // The session fixation strategy "invalidate" runs during a login, whose token must survive.
        $stored = SymfonyFormat::usersOf(SymfonyFormat::tokensOf([SymfonyFormat::ATTRIBUTES => $this->all()]));
        $result = parent::invalidate($lifetime);
        $token = $this->tokens?->getToken();
        if ($token?->getUser() !== null && in_array(SymfonyFormat::userOfToken($token), $stored, true)) {
            $this->tokens->setToken(null);
        }
        return $result;
    }
}
