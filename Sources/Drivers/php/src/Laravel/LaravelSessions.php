<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\Session;
use Holdfast\Sessions;
use Holdfast\Visitor;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Support\Str;
use LogicException;

/** The implementation of `Holdfast\Sessions` for Laravel. Users are named by their authentication identifier. */
final class LaravelSessions extends Sessions
{
    /** @internal Returns the store if the current request uses this package's driver. */
    public static function openStore(): ?Store
    {
        $store = app()->resolved('session') ? app('session')->getDrivers()['holdfast'] ?? null : null;
        return $store instanceof Store && $store->isOpen() ? $store : null;
    }

    public function expireAfter(int $seconds): void
    {
        $store = self::openStore() ?? throw new LogicException(
            'This request has no Holdfast session. Set SESSION_DRIVER=holdfast and use the "web" middleware group.'
        );
        $store->expireAfter($seconds);
    }

    protected function session(): ?Session
    {
        return self::openStore()?->session();
    }

    protected function visitor(): Visitor
    {
        // After a sub-request, request() no longer returns the visitor's request.
        return $this->session()?->visitor ?? new Visitor(app()->bound('request') ? request()->ip() : null);
    }

    protected function nameOf(int|string|object $user): string
    {
        return $user instanceof Authenticatable
            ? (new UserNames($this->settings->guard))->of($user)
            : parent::nameOf($user);
    }

    /** Laravel keeps one remember token per user, so this ends "remember me" on all of the user's devices. */
    protected function invalidateRememberTokens(string $user): void
    {
        [$guardName, $id] = (new UserNames($this->settings->guard))->parse($user);
        $guard = auth()->guard($guardName);
        $provider = $guard->getProvider();
        $account = $provider->retrieveById($id);
        if (!empty($account?->getRememberToken())) {
            $account->setRememberToken($token = Str::random(60));
            $provider->updateRememberToken($account, $token);
            // A remember-me login later in this request must not issue a cookie with the old token.
            if ($guard->hasUser() && (string) $guard->id() === $id) {
                $guard->user()->setRememberToken($token);
            }
        }
        parent::invalidateRememberTokens($user);
    }
}
