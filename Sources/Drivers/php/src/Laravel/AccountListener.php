<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Closure;
use Holdfast\Exception\HoldfastException;
use Holdfast\Sessions;
use Holdfast\Settings;
use Illuminate\Auth\Events\OtherDeviceLogout;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Database\Eloquent\Model;

/**
 * Revokes a user's sessions when the password changes or the user is deleted. Laravel ends such logins only at their
 * next request, so the device list would still show them.
 *
 * @internal
 */
final class AccountListener
{
    public function onOtherDeviceLogout(OtherDeviceLogout $event): void
    {
        if (!self::usesDriver()) {
            return;
        }
        $id = (string) $event->user->getAuthIdentifier();
        app(Sessions::class)->revokeAutomatically(self::names()->inGuard($event->guard, $id));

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
        if ($user->wasChanged($column) && !self::isRehashing()) {
            self::afterCommit($user, true, static fn (string $name)
                => app(Sessions::class)->revokeAutomatically($name));
        }
        if (method_exists($user, 'getDeletedAtColumn') && $user->wasChanged($user->getDeletedAtColumn())) {
            $this->onModelDeletion($event, $payload);
        }
    }

    /** @param array<mixed> $payload */
    public function onModelDeletion(string $event, array $payload): void
    {
        $user = $payload[0] ?? null;
        if (!$user instanceof Model || !$user instanceof Authenticatable) {
            return;
        }
        self::afterCommit($user, false, static function (string $name) use ($user): void {
            if (app(Settings::class)->revokeClosedAccounts && !self::canLogIn($user, $name)) {
                app(Sessions::class)->revokeAutomatically($name, false);
                LaravelSessions::openStore()?->logOut($name);
            }
        });
    }

    /**
     * Waits for the commit, because a rollback would not restore the sessions.
     *
     * @param bool $failsRequest Whether an error fails a request that has a session. Other errors are only logged,
     *     because a seeder or a job may run without a daemon.
     * @param Closure(string): mixed $revoke Receives each of the user's names.
     */
    private static function afterCommit(Model $user, bool $failsRequest, Closure $revoke): void
    {
        $run = static function () use ($user, $failsRequest, $revoke): void {
            try {
                array_map($revoke, self::usesDriver() ? self::names()->ofModel($user) : []);
            } catch (\Exception $error) {
                if ($failsRequest && LaravelSessions::openStore() !== null) {
                    throw $error;
                }
                // A database error quotes its query, which can contain the remember token.
                $cause = $error instanceof HoldfastException ? $error->getMessage() : $error::class;
                app(Settings::class)->log("the sessions of user {$user->getAuthIdentifier()} were not revoked: $cause");
            }
        };
        $connection = $user->getConnection();
        $connection->transactionLevel() > 0 && app()->bound('db.transactions')
            ? $connection->afterCommit($run)
            : $run();
    }

    /** A deleted user may have been restored before the commit, and some providers accept soft-deleted users. */
    private static function canLogIn(Model $user, string $name): bool
    {
        [$guard, $id] = self::names()->parse($name);
        $provider = auth()->createUserProvider(config("auth.guards.$guard.provider"));
        // A lagging replica would still have the user.
        $replica = ($connection = $user->getConnection())->getRawReadPdo();
        $connection->setReadPdo(null);
        try {
            return $provider->retrieveById($id) !== null;
        } finally {
            $connection->setReadPdo($replica);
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
