<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace SymfonyApp;

use Symfony\Component\Security\Core\User\UserInterface;

final class User implements UserInterface
{
    public function __construct(private string $name)
    {
    }

    public function getUserIdentifier(): string
    {
        return $this->name;
    }

    public function getRememberToken(): string
    {
        return rememberToken($this->name);
    }

    public function getRoles(): array
    {
        return ['ROLE_USER'];
    }

    public function getUsername(): string
    {
        return $this->name;
    }

    public function getPassword(): ?string
    {
        return null;
    }

    public function getSalt(): ?string
    {
        return null;
    }

    public function eraseCredentials(): void
    {
    }
}
