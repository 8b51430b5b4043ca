<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Holdfast\IgnoredOptions;
use Holdfast\Settings;

/** Selects the backend for the `url` setting. */
final class Backends
{
    /** Does not connect yet. */
    public static function open(#[\SensitiveParameter] Settings $settings): Backend
    {
        $settings->requireNamespace();
        IgnoredOptions::inUrl($settings);
        return match (true) {
            $settings->url === 'memory://' => new LocalBackend(new MemoryState($settings->namespace)),
            str_starts_with($settings->url, 'file:///')
                => new LocalBackend(new FileState(substr($settings->url, strlen('file://')), $settings->namespace)),
            default => new DaemonBackend(new Connection(new Address($settings->url), $settings)),
        };
    }
}
