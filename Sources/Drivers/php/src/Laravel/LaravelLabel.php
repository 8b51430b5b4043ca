<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\AppLabel;
use Holdfast\Settings;
use Illuminate\Container\Container;

/** @internal Derives the label from the app's encryption keys. */
final class LaravelLabel
{
    /** Returns null outside Laravel. */
    public static function ofRunningApp(Settings $settings): ?AppLabel
    {
        if (!class_exists(Container::class, false) || !Container::getInstance()->bound('config')) {
            return null;
        }
        $config = Container::getInstance()->make('config');
        $keys = [$config['app.key'] ?? null, ...array_values((array) ($config['app.previous_keys'] ?? []))];
        return new AppLabel('laravel', $keys, $config['session.cookie'] ?? '', $settings->url);
    }
}
