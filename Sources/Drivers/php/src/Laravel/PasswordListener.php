<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\Exception\HoldfastException;
use Holdfast\Sessions;
use Holdfast\Settings;
use Illuminate\Auth\Events\OtherDeviceLogout;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Database\Eloquent\Model;

/**
 * Revokes a user's other sessions when the password changes. Laravel's AuthenticateSession middleware ends them only
 * at their next request, so the device list would still show them.
 *
 * @internal
 */
final class PasswordListener
{
    public function onOtherDeviceLogout(OtherDeviceLogout $event): void
    {
        if (!self::usesDriver()) {
            return;
        }
        $id = (string) $event->user->getAuthIdentifier();
        app(Sessions::class)->logoutOthers(self::names()->inGuard($event->guard, $id));

        // Laravel has just queued this device's remember-me cookie, with the token that the revocation replaced.
        $guard = auth()->guard($event->guard);
        $cookie = method_exists($guard, 'getRecallerName') ? cookie()->queued($guard->getRecallerName()) : null;
        $parts = explode('|', (string) $cookie?->getValue(), 3);
        if (count($parts) === 3) {
            $parts[1] = $guard->getProvider()->retrieveById($id)?->getRememberToken();
            cookie()->queue($cookie->withValue(implode('|', $parts)));
        }
    }

    /** @param array<mixed> $payload */
    public function onModelUpdate(string $event, array $payload): void
    {
        $user = $payload[0] ?? null;
        if (!$user instanceof Model || !$user instanceof Authenticatable) {
            return;
        }
        $column = method_exists($user, 'getAuthPasswordName') ? $user->getAuthPasswordName() : 'password';
        if (!$user->wasChanged($column) || self::isRehashing()) {
            return;
        }
        // Before the commit, the old password still works, and a rollback would not restore the sessions.
        $connection = $user->getConnection();
        $connection->transactionLevel() > 0 && app()->bound('db.transactions')
            ? $connection->afterCommit(static fn () => self::revoke($user))
            : self::revoke($user);
    }

    /** Only a request with a session depends on the daemon. A seeder or a job may run where there is none. */
    private static function revoke(Model $user): void
    {
        try {
            foreach (self::usesDriver() ? self::names()->ofModel($user) : [] as $name) {
                app(Sessions::class)->logoutOthers($name);
            }
        } catch (\Exception $error) {
            LaravelSessions::openStore() === null || throw $error;
            // A database error quotes its query, which can contain the remember token.
            $cause = $error instanceof HoldfastException ? $error->getMessage() : $error::class;
            $message = "the sessions of user {$user->getAuthIdentifier()} were not revoked after a password change";
            app(Settings::class)->log("$message: $cause");
        }
    }

    /** Since Laravel 11, a login can store a stronger hash of the same password. No event tells that apart. */
    private static function isRehashing(): bool
    {
        $functions = array_column(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS), 'function');
        return in_array('rehashPasswordIfRequired', $functions, true);
    }

    /** An app that has only installed the package, or registers its own handler, may not have configured a daemon. */
    private static function usesDriver(): bool
    {
        return config('session.driver') === 'holdfast' && app('session')->driver() instanceof Store;
    }

    private static function names(): UserNames
    {
        return new UserNames(app(Settings::class)->guard);
    }
}
