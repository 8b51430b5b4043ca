<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\Backend\Backend;
use Holdfast\IgnoredOptions;
use Holdfast\Settings;
use Illuminate\Session\SessionManager as BaseManager;

/** @internal Adds the driver `holdfast`. A driver that is registered with extend() cannot supply its own Store. */
final class SessionManager extends BaseManager
{
    /** Takes over the drivers that other providers have already registered. */
    public static function replacing(BaseManager $original): self
    {
        $manager = new self($original->container);
        $manager->customCreators = $original->customCreators;
        return $manager;
    }

    protected function createHoldfastDriver(): Store
    {
        $settings = clone $this->container->make(Settings::class);
        IgnoredOptions::ofStockStore($settings, $this->config->get(['session.connection', 'session.store']));
        if ($settings->migrate) {
            $connection = 'database.redis.' . ($this->config->get('session.connection') ?? 'default');
            $settings->migrateDatabase ??= (int) $this->config->get("$connection.database", 0);
            $settings->migratePrefix ??= $this->redisDriverPrefix($connection);
        }
        $format = new LaravelFormat(
            $settings->guard,
            property_exists(Store::class, 'serialization') ? $this->config->get('session.serialization', 'php') : 'php',
            $this->config->get('session.encrypt') ? $this->container->make('encrypter') : null,
        );
        $handler = new Handler($this->container->make(Backend::class), $settings, $format);
        return new Store($this->config->get('session.cookie'), $handler);
    }

    private function redisDriverPrefix(string $connection): string
    {
        // Building the driver does not connect, and applies the prefix rules of this Laravel version.
        return ($this->config->get("$connection.options.prefix") ?? $this->config->get("$connection.prefix")
            ?? $this->config->get('database.redis.options.prefix'))
            . $this->createRedisDriver()->getHandler()->getCache()->getStore()->getPrefix();
    }
}
