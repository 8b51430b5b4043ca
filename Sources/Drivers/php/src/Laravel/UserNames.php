<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Database\Eloquent\Model;

/**
 * The names under which users are indexed. Ids repeat between user providers, so outside the main guard's provider a
 * name has a prefix, as in `admins:7`.
 *
 * @internal
 */
final class UserNames
{
    public function __construct(private string $mainGuard)
    {
    }

    public function inGuard(string $guard, string $id): string
    {
        $provider = self::providerOf($guard);
        return $provider === self::providerOf($this->mainGuard) ? $id : "$provider:$id";
    }

    public function of(Authenticatable $user): string
    {
        $id = (string) $user->getAuthIdentifier();
        $guards = [$this->mainGuard, ...array_keys(config('auth.guards', []))];
        foreach ($guards as $guard) {
            $isSession = config("auth.guards.$guard.driver") === 'session';
            if ($isSession && auth()->guard($guard)->hasUser() && auth()->guard($guard)->user() === $user) {
                return $this->inGuard($guard, $id);
            }
        }
        // One provider's model may extend another's, so the exact class comes first.
        foreach ([$user::class, ...array_values(class_parents($user))] as $class) {
            foreach ($guards as $guard) {
                if (config('auth.providers.' . self::providerOf($guard) . '.model') === $class) {
                    return $this->inGuard($guard, $id);
                }
            }
        }
        return $id;
    }

    /** @return list<string> The user's name in each session guard whose provider reads the model's table. */
    public function ofModel(Model $user): array
    {
        // Another model's connection may not be configured yet, as with a tenant's database.
        $sharesTable = static fn (Model $model): bool => $model->getTable() === $user->getTable()
            && ($model->getConnectionName() ?? config('database.default')) === $user->getConnection()->getName();
        $names = [];
        foreach (config('auth.guards', []) as $guard => $options) {
            $class = config('auth.providers.' . self::providerOf($guard) . '.model');
            $isCandidate = ($options['driver'] ?? null) === 'session' && is_subclass_of($class, Model::class);
            if ($isCandidate && $sharesTable(new $class())) {
                $names[] = $this->inGuard($guard, (string) $user->getAuthIdentifier());
            }
        }
        return array_values(array_unique($names));
    }

    /** @return array{string, string} A guard that can have this user, and the user's id. */
    public function parse(string $name): array
    {
        foreach (array_keys(config('auth.guards', [])) as $guard) {
            $prefix = $this->inGuard($guard, '');
            if ($prefix !== '' && str_starts_with($name, $prefix)) {
                return [$guard, substr($name, strlen($prefix))];
            }
        }
        return [$this->mainGuard, $name];
    }

    private static function providerOf(string $guard): string
    {
        return config("auth.guards.$guard.provider") ?? $guard;
    }
}
