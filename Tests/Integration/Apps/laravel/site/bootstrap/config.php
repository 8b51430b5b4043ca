<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

return [
    'session' => [
        'driver' => env('SESSION_DRIVER'),
        'table' => 'sessions',
        'cookie' => 'laravel_session',
        'encrypt' => true,
        'lifetime' => 120,
        'expire_on_close' => false,
        'lottery' => [2, 100],
        'path' => '/',
        'domain' => null,
        'secure' => false,
    ],
    'auth' => [
        'defaults' => ['guard' => 'web'],
        'guards' => ['web' => ['driver' => 'session', 'provider' => 'users']],
        'providers' => ['users' => ['driver' => 'eloquent', 'model' => App\User::class]],
    ],
    'database' => [
        'default' => 'sqlite',
        'connections' => ['sqlite' => ['driver' => 'sqlite', 'database' => base_path('database.sqlite')]],
    ],
    'cache' => ['default' => 'array', 'stores' => ['array' => ['driver' => 'array']]],
    'hashing' => ['driver' => 'bcrypt', 'bcrypt' => ['rounds' => 4]],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'view' => ['paths' => [], 'compiled' => storage_path('views')],
];
