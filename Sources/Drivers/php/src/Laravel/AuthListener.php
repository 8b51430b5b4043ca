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

/** @internal Applies the events of the configured guard to the session. */
final class AuthListener
{
    public function __construct(private Settings $settings)
    {
    }

    public function onLogin(Login $event): void
    {
        try {
            $this->storeOf($event->guard)?->login((string) $event->user->getAuthIdentifier());
        } catch (SessionLimitException $rejection) {
            $guard = auth()->guard($event->guard);
            cookie()->unqueue($guard->getRecallerName());
            $guard->logoutCurrentDevice();
            throw $rejection;
        }
    }

    public function onLogout(Logout|CurrentDeviceLogout $event): void
    {
        $store = $this->storeOf($event->guard);
        if ($store !== null) {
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
            app(Sessions::class)->loginFailed((string) $user);
        }
    }

    private function storeOf(string $guard): ?Store
    {
        return $guard === $this->settings->guard ? LaravelSessions::openStore() : null;
    }
}
