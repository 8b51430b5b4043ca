<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// Laravel's configuration. The package's README lists all settings. Null selects the default.
// The namespace is required.
return [
    'url' => env('HOLDFAST_URL'),
    'namespace' => env('HOLDFAST_NAMESPACE'),
    // No longer a setting. It is read so that an app that still has the variable does not start.
    'namespace_since' => env('HOLDFAST_NAMESPACE_SINCE'),
    'password' => env('HOLDFAST_PASSWORD'),
    'lock' => env('HOLDFAST_LOCK'),
    'lock_wait' => env('HOLDFAST_LOCK_WAIT'),
    'migrate' => env('HOLDFAST_MIGRATE'),
];
