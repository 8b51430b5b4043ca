<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace SymfonyApp;

use Holdfast\Symfony\RevokingSessions;
use Symfony\Component\Security\Core\User\UserInterface;
use Symfony\Component\Security\Core\User\UserProviderInterface;

/** Every name is a user. */
final class Users implements UserProviderInterface
{
    public function forgetLogins(RevokingSessions $event): void
    {
        rememberToken($event->user, bin2hex(random_bytes(16)));
    }

    public function loadUserByIdentifier(string $identifier): User
    {
        return new User($identifier);
    }

    public function loadUserByUsername(string $username): User
    {
        return new User($username);
    }

    public function refreshUser(UserInterface $user): UserInterface
    {
        return $user;
    }

    public function supportsClass(string $class): bool
    {
        return $class === User::class;
    }
}
