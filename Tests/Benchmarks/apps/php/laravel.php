<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Cookie\Middleware\AddQueuedCookiesToResponse;
use Illuminate\Cookie\Middleware\EncryptCookies;
use Illuminate\Foundation;
use Illuminate\Http\Request;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Route;

require 'Illuminate/autoload.php';
require __DIR__ . '/shop.php';
require CONFORMANCE_APPS . '/laravel/src/Users.php';

/** The conformance app's users call this. */
function rememberToken(): string
{
    return '';
}

$config = [
    'app' => ['key' => str_repeat('b', 32), 'cipher' => 'AES-256-CBC'],
    'auth' => [
        'defaults' => ['guard' => 'web'],
        'guards' => ['web' => ['driver' => 'session', 'provider' => 'users']],
        'providers' => ['users' => ['driver' => 'users']],
    ],
    'session' => [
        'driver' => IS_STOCK ? 'redis' : 'holdfast', 'cookie' => 'laravel_session', 'lifetime' => 120,
        'expire_on_close' => false, 'lottery' => [2, 100], 'path' => '/', 'domain' => null, 'secure' => null,
    ],
    'holdfast' => ['url' => ADDRESS, 'namespace' => 'laravel'],
    'cache' => ['stores' => ['redis' => ['driver' => 'redis']]],
    'database' => ['redis' => ['default' => ['url' => 'tcp://' . ADDRESS, 'persistent' => true]]],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'view' => ['paths' => [], 'compiled' => getenv('APP_DIRECTORY')],
];
// For any other request, Laravel stores the URL in the session, so that no page would only read.
$_SERVER['HTTP_X_REQUESTED_WITH'] = 'XMLHttpRequest';

$app = new Foundation\Application(getenv('APP_DIRECTORY'));
$app->instance('env', 'production');
$app->instance('config', new Illuminate\Config\Repository($config));
$app->instance('request', $request = Request::capture());
$app->bind(ExceptionHandler::class, Foundation\Exceptions\Handler::class);
Route::setFacadeApplication($app);
array_map($app->register(...), [
    Illuminate\Auth\AuthServiceProvider::class,
    Illuminate\Cache\CacheServiceProvider::class,
    Illuminate\Cookie\CookieServiceProvider::class,
    Illuminate\Encryption\EncryptionServiceProvider::class,
    Illuminate\Filesystem\FilesystemServiceProvider::class,
    Illuminate\Redis\RedisServiceProvider::class,
    Illuminate\Session\SessionServiceProvider::class,
    Illuminate\View\ViewServiceProvider::class,
    ...(IS_STOCK ? [] : [Holdfast\Laravel\HoldfastServiceProvider::class]),
]);
$app->bootstrapWith([Foundation\Bootstrap\BootProviders::class]);

Auth::provider('users', fn () => new LaravelApp\Users());
Route::get(PAGE, function () use ($request): string {
    if (PAGE === 'login') {
        Auth::loginUsingId(ARGUMENT);
    }
    return render($request->session()->get(...), $request->session()->put(...), Auth::id());
})->middleware([EncryptCookies::class, AddQueuedCookiesToResponse::class, StartSession::class]);

$kernel = $app->make(Foundation\Http\Kernel::class);
$response = $kernel->handle($request);
$kernel->terminate($request, $response);
// This comes last because it ends the FastCGI request, and with it the measurement.
$response->send();
