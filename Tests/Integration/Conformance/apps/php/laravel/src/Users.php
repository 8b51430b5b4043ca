<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace LaravelApp;

use Illuminate\Auth\GenericUser;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Contracts\Auth\UserProvider;

/** Every name is a user, and no password is correct. */
final class Users implements UserProvider
{
    public function retrieveById($identifier): GenericUser
    {
        $token = rememberToken((string) $identifier);
        return new GenericUser(['id' => $identifier, 'password' => 'hash', 'remember_token' => $token]);
    }

    public function retrieveByToken($identifier, $token): ?GenericUser
    {
        return rememberToken($identifier) === $token ? $this->retrieveById($identifier) : null;
    }

    public function updateRememberToken(Authenticatable $user, $token): void
    {
        rememberToken($user->getAuthIdentifier(), $token);
    }

    public function retrieveByCredentials(array $credentials): GenericUser
    {
        return $this->retrieveById($credentials['username']);
    }

    public function validateCredentials(Authenticatable $user, array $credentials): bool
    {
        return false;
    }

    public function rehashPasswordIfRequired(Authenticatable $user, array $credentials, bool $force = false): void
    {
    }
}
