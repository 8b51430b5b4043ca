<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Illuminate\Contracts;
use Illuminate\Foundation;
use Illuminate\Http\Request;

require_once 'Illuminate/autoload.php';
require __DIR__ . '/common.php';

/** The parts of a new project's config directory that sessions use, with the recipe's additions. */
function configuration(): array
{
    $redis = $stores = [];
    if (VARIANT !== 'native') {
        $text = block(2);
        if (VARIANT === 'predis') {
            $text = strtr($text, ["'host'" => "'path'", "'port' => 0," => '', 'read_timeout' => 'read_write_timeout']);
        }
        $files = preg_split('~(?=// config/cache)~', $text);
        [$redis, $stores] = array_map(fn ($entries) => eval("return [$entries];"), $files);
        $redis += ['client' => VARIANT, 'default' => ['database' => 0] + $redis['session']];
    }
    return [
        'app' => ['key' => str_repeat('k', 32), 'cipher' => 'AES-256-CBC', 'locale' => 'en'],
        'auth' => ['defaults' => ['guard' => 'web'], 'guards' => []],
        'cache' => ['default' => 'array', 'stores' => $stores + ['array' => ['driver' => 'array']]],
        'database' => ['redis' => $redis],
        'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
        'session' => [
            'driver' => env('SESSION_DRIVER'), 'connection' => env('SESSION_CONNECTION'),
            'store' => env('SESSION_STORE'), 'secure' => env('SESSION_SECURE_COOKIE'), 'cookie' => 'laravel_session',
            'lifetime' => 120, 'expire_on_close' => false, 'lottery' => [2, 100], 'path' => '/', 'domain' => null,
        ],
        'view' => ['paths' => [], 'compiled' => RECIPE],
    ];
}

$app = new Foundation\Application(RECIPE);
$app->singleton(Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
$app->singleton(Contracts\Http\Kernel::class, Foundation\Http\Kernel::class);
$app->loadEnvironmentFrom(VARIANT === 'native' ? 'block2' : 'block1');
$app->bootstrapWith([Foundation\Bootstrap\LoadEnvironmentVariables::class]);
$app->instance('env', 'production');
$app->instance('config', new Illuminate\Config\Repository(configuration()));
$app->instance('request', $request = Request::capture());
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
foreach (explode(' ', 'Auth Cache Cookie Encryption Filesystem Hashing Redis Session Translation View') as $name) {
    $app->register("Illuminate\\$name\\" . str_replace('Hashing', 'Hash', $name) . 'ServiceProvider');
}
if (VARIANT === 'native') {
    $app->register(Holdfast\Laravel\HoldfastServiceProvider::class);
} else {
    $handler = $app->make(Contracts\Debug\ExceptionHandler::class);
    $handler->renderable(fn (RedisException $error) => response('', 503));
    $handler->renderable(fn (Predis\Response\ServerException $error) => response('', 503));
}
$app->boot();

$app['router']->get('/ready', fn () => '');
$app['router']->get('/cart', function (Request $request) {
    $request->session()->put('cart', $cart = withAdditions($request->session()->get('cart', [])));
    return $cart;
})->middleware([Illuminate\Cookie\Middleware\EncryptCookies::class, Illuminate\Session\Middleware\StartSession::class]);

$kernel = $app->make(Contracts\Http\Kernel::class);
$kernel->terminate($request, $kernel->handle($request)->send());
