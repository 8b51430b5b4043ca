<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace SymfonyApp;

use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\Security\Core\Authentication\Token\TokenInterface;
use Symfony\Component\Security\Core\Exception\AuthenticationException;
use Symfony\Component\Security\Http\Authenticator\AbstractAuthenticator;
use Symfony\Component\Security\Http\Authenticator\Passport\Badge\UserBadge;
use Symfony\Component\Security\Http\Authenticator\Passport\Credentials\CustomCredentials;
use Symfony\Component\Security\Http\Authenticator\Passport\Passport;

/** Logs in the query's `user` if its `password` is "right". */
final class Authenticator extends AbstractAuthenticator
{
    public function supports(Request $request): bool
    {
        return $request->query->has('user');
    }

    public function authenticate(Request $request): Passport
    {
        return new Passport(
            new UserBadge($request->query->get('user')),
            new CustomCredentials(fn (string $password) => $password === 'right', $request->query->get('password'))
        );
    }

    public function onAuthenticationSuccess(Request $request, TokenInterface $token, string $firewallName): ?Response
    {
        return null;
    }

    public function onAuthenticationFailure(Request $request, AuthenticationException $exception): Response
    {
        return new Response('', 401);
    }
}
