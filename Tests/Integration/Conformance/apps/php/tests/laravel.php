<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Illuminate\Container\Container;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Cookie\Middleware\AddQueuedCookiesToResponse;
use Illuminate\Http\Request;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Facade;

require __DIR__ . '/support.php';

const SECOND_GUARD = [
    'auth.guards.admin' => ['driver' => 'session', 'provider' => 'admins'],
    'auth.providers.admins' => ['driver' => 'files'],
];
const LOCKING = ['holdfast.lock' => true];
const SHARED_PROVIDER = ['auth.guards.admin' => ['driver' => 'session', 'provider' => 'users']];

/**
 * Boots the app once, and returns a closure that serves one request with it, as an Octane worker does.
 *
 * @param array<string, mixed> $config
 */
function worker(array $config = [], ?Closure $boot = null): Closure
{
    $app = require getenv('APP_DIRECTORY') . '/laravel/bootstrap/app.php';
    $app->instance('request', Request::create('/'));
    ($kernel = $app->make(Kernel::class))->bootstrap();
    $app['config']->set($config);
    $boot?->__invoke($app);
    // The daemon remembers that this route writes, so no scenario may share its path.
    $app['router']->get('/work', fn (Request $request) => ['result' => $request->attributes->get('body')(session())])
        ->middleware([AddQueuedCookiesToResponse::class, StartSession::class]);

    return function (?string $id, Closure $body, string $ip = '127.0.0.1') use ($app, $kernel): object {
        Container::setInstance($app);
        Facade::clearResolvedInstances();
        Facade::setFacadeApplication($app);
        $app['session']->driver()->flush();
        $app['session']->driver()->regenerate();
        $app['auth']->forgetGuards();
        $app['cookie']->flushQueuedCookies();
        $request = Request::create('/work', 'GET', [], ['laravel_session' => $id], [], ['REMOTE_ADDR' => $ip]);
        $request->attributes->set('body', $body);
        $response = $kernel->handle($request);
        $cookies = $response->headers->getCookies(Symfony\Component\HttpFoundation\ResponseHeaderBag::COOKIES_ARRAY);
        $cookies = $cookies['']['/'] ?? [];
        return (object) [
            'status' => $response->getStatusCode(),
            'result' => json_decode($response->getContent())->result ?? null,
            'id' => ($cookies['laravel_session'] ?? null)?->getValue(),
            'cookies' => $cookies,
            'cacheControl' => $response->headers->get('Cache-Control'),
        ];
    };
}

function logIn(Closure $worker, string $user): string
{
    return $worker(null, fn () => Auth::loginUsingId($user))->id;
}

/** Makes the app behave as under Octane, where PHP runs on the command line. */
function leaveConsole(Container $app): void
{
    (fn () => $this->isRunningInConsole = false)->call($app);
}

/** Laravel's middleware as it treats a precognitive request. */
function skipSaving(Container $app): void
{
    $app->instance(StartSession::class, new class ($app['session']) extends StartSession {
        protected function saveSession($request): void
        {
        }
    });
}
