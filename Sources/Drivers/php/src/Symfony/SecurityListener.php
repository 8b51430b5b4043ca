<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Holdfast\Exception\SessionLimitException;
use Holdfast\Sessions;
use Holdfast\Settings;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;
use Symfony\Component\Security\Http\Authenticator\Passport\Badge\UserBadge;
use Symfony\Component\Security\Http\Event\LoginFailureEvent;
use Symfony\Component\Security\Http\Event\LoginSuccessEvent;
use Symfony\Component\Security\Http\Event\LogoutEvent;

/** @internal Applies the firewalls' events to the session. */
final class SecurityListener implements EventSubscriberInterface
{
    /** The request attribute with the session key of the firewall's token. A stateless firewall has none. */
    private const TOKEN_KEY = '_security_firewall_run';

    public function __construct(
        private Settings $settings,
        private Sessions $sessions,
        private ?TokenStorageInterface $tokens,
    ) {
    }

    public static function getSubscribedEvents(): array
    {
        return [
            // Around the session fixation strategy (0), and before a remember-me cookie is created (-64).
            LoginSuccessEvent::class => [['beforeLogin', 1], ['onLogin', -16]],
            LoginFailureEvent::class => 'onFailure',
            LogoutEvent::class => ['onLogout', -16],
        ];
    }

    /** `onLogin()` gives a new user a new id, so the fixation strategy does not have to issue one too. */
    public function beforeLogin(LoginSuccessEvent $event): void
    {
        $storage = self::storageOf($event);
        if ($storage !== null) {
            $storage->start();
            $user = SymfonyFormat::userOfToken($event->getAuthenticatedToken());
            $storage->isLoginPending = $storage->usedSession()->user() !== $user;
        }
    }

    public function onLogin(LoginSuccessEvent $event): void
    {
        [$request, $token] = [$event->getRequest(), $event->getAuthenticatedToken()];
        [$key, $storage] = [$request->attributes->get(self::TOKEN_KEY), self::storageOf($event)];
        if ($storage === null) {
            return;
        }
        $user = SymfonyFormat::userOfToken($token);
        $session = $request->getSession();
        // Some authenticators, such as HTTP Basic, succeed on every request. Symfony keeps the id then.
        $storage->start();
        $hasKeptId = $session->getId() === $request->cookies->get($session->getName());
        if ($hasKeptId && $storage->usedSession()->user() === $user) {
            return;
        }
        // The fixation strategy "invalidate" may have discarded the token.
        $this->tokens?->setToken($token);
        $session->set($key, serialize($token));
        try {
            $storage->login($user);
        } catch (SessionLimitException $rejection) {
            $session->remove($key);
            $this->tokens?->setToken(null);
            throw $rejection;
        }
    }

    public function onLogout(LogoutEvent $event): void
    {
        // Symfony invalidates the session. With `invalidate_session: false`, the storage notices the missing token.
        foreach ($this->settings->rememberCookies as $name) {
            $event->getResponse()?->headers->clearCookie($name);
        }
    }

    public function onFailure(LoginFailureEvent $event): void
    {
        $badge = $event->getPassport()?->getBadge(UserBadge::class);
        if ($this->settings->countFailedLogins && $badge instanceof UserBadge) {
            $this->sessions->countFailedLogin($badge->getUserIdentifier());
        }
    }

    private static function storageOf(LoginSuccessEvent $event): ?Storage
    {
        $request = $event->getRequest();
        return $request->attributes->get(self::TOKEN_KEY) === null ? null : HttpSession::storageOf($request);
    }
}
