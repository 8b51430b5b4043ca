<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

return [
    'holdfast' => holdfastSettings(),
    'session' => [
        'driver' => getenv('APP_LEGACY') ? 'redis' : 'holdfast',
        'cookie' => 'laravel_session',
        'lifetime' => 120,
        'expire_on_close' => false,
        'lottery' => [2, 100],
        'path' => '/',
        'domain' => null,
        'secure' => null,
    ],
    'auth' => [
        'defaults' => ['guard' => 'web'],
        'guards' => ['web' => ['driver' => 'session', 'provider' => 'users']],
        'providers' => ['users' => ['driver' => 'files']],
    ],
    'cache' => ['default' => 'redis', 'prefix' => 'shop_cache', 'stores' => ['redis' => ['driver' => 'redis']]],
    'database' => ['redis' => [
        'client' => 'phpredis',
        'options' => ['prefix' => 'shop_database_'],
        'default' => ['host' => getenv('APP_URL'), 'port' => 0, 'database' => 2],
    ]],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'view' => ['paths' => [], 'compiled' => storage_path('views')],
];
