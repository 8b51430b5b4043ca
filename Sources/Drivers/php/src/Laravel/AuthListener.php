<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\Exception\SessionLimitException;
use Holdfast\Sessions;
use Holdfast\Settings;
use Illuminate\Auth\Events\CurrentDeviceLogout;
use Illuminate\Auth\Events\Failed;
use Illuminate\Auth\Events\Login;
use Illuminate\Auth\Events\Logout;

/** @internal Applies the guards' events to the session. */
final class AuthListener
{
    public function __construct(private Settings $settings)
    {
    }

    public function onLogin(Login $event): void
    {
        [$store, $id] = [LaravelSessions::openStore(), (string) $event->user->getAuthIdentifier()];
        try {
            if ($event->guard === $this->settings->guard) {
                $store?->login($id);
            } else {
                $store?->session()->linkLogin((new UserNames($this->settings->guard))->inGuard($event->guard, $id));
            }
        } catch (SessionLimitException $rejection) {
            $guard = auth()->guard($event->guard);
            cookie()->unqueue($guard->getRecallerName());
            $guard->logoutCurrentDevice();
            throw $rejection;
        }
    }

    public function onLogout(Logout|CurrentDeviceLogout $event): void
    {
        // The store notices another guard's logout when it saves.
        $store = LaravelSessions::openStore();
        if ($store !== null && $event->guard === $this->settings->guard) {
            $store->endSession();
            foreach ($this->settings->rememberCookies as $name) {
                cookie()->queue(cookie()->forget($name));
            }
        }
    }

    public function onFailure(Failed $event): void
    {
        $user = $event->user?->getAuthIdentifier() ?? $event->credentials['email']
            ?? $event->credentials['username'] ?? null;
        $isName = is_scalar($user) || $user instanceof \Stringable;
        if ($this->settings->countFailedLogins && $event->guard === $this->settings->guard && $isName) {
            app(Sessions::class)->countFailedLogin((string) $user);
        }
    }
}
