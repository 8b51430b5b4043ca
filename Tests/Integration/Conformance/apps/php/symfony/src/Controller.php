<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace SymfonyApp;

use Holdfast\Exception\SessionLimitException;
use Holdfast\Sessions;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpFoundation\StreamedResponse;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;
use Symfony\Component\Security\Http\Authentication\UserAuthenticatorInterface;
use Symfony\Component\Security\Http\Authenticator\Passport\Badge\RememberMeBadge;
use Symfony\Component\Security\Http\Event\LogoutEvent;
use Symfony\Contracts\EventDispatcher\EventDispatcherInterface;

final class Controller
{
    public function __construct(
        private Sessions $sessions,
        private TokenStorageInterface $tokens,
        private UserAuthenticatorInterface $login,
        private Authenticator $authenticator,
        private EventDispatcherInterface $firewall,
    ) {
    }

    public function ready(): Response
    {
        return new Response();
    }

    public function run(Request $request): Response
    {
        $session = $request->getSession();
        try {
            return new StreamedResponse(runSteps($request->query->get('steps'), [
                'get' => fn (string $key) => $session->get($key),
                'set' => fn (string $key, mixed $value) => $session->set($key, $value),
                'delete' => fn (string $key) => $session->remove($key),
                'user' => fn () => $this->tokens->getToken()?->getUserIdentifier(),
                'login' => fn (string $user, string $remember = '') => $this->login->authenticateUser(
                    new User($user),
                    $this->authenticator,
                    $request,
                    $remember === '' ? [] : [(new RememberMeBadge())->enable()]
                ),
                // Symfony 5.4 has no Security::logout(), which does the same.
                'logout' => fn () => [
                    $this->firewall->dispatch(new LogoutEvent($request, $this->tokens->getToken())),
                    $this->tokens->setToken(null),
                ],
                'rotate' => fn () => $session->migrate(),
                'clear' => fn () => $session->clear(),
                'release' => fn () => $session->save(),
                'save' => fn () => $session->save(),
                'invalidate' => fn () => $session->invalidate(),
            ], $this->sessions));
        } catch (SessionLimitException) {
            return new Response('', 409);
        }
    }
}
