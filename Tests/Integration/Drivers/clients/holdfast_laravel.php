<?php
// SPDX-License-Identifier: Apache-2.0
// The service provider of Sources/Drivers in a Laravel app. One app serves many pages, as in a worker of Octane's.

use Holdfast\Backend\Backend;
use Holdfast\Laravel\HoldfastServiceProvider;
use Holdfast\Sessions;
use Illuminate\Auth\AuthServiceProvider;
use Illuminate\Auth\DatabaseUserProvider;
use Illuminate\Auth\GenericUser;
use Illuminate\Config\Repository;
use Illuminate\Container\Container;
use Illuminate\Cookie\CookieServiceProvider;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Http\Request;
use Illuminate\Http\Response;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Session\SessionServiceProvider;

require __DIR__ . '/session.php';
require __DIR__ . '/../../../../Sources/Drivers/php/autoload.php';
is_file('/usr/share/php/Illuminate/autoload.php') || skip('apt-get install php-laravel-framework');
require '/usr/share/php/Illuminate/autoload.php';

// Every name is a user.
final class Users extends DatabaseUserProvider
{
    public function __construct()
    {
    }

    public function retrieveById($identifier): GenericUser
    {
        return new GenericUser(['id' => $identifier, 'remember_token' => null]);
    }
}

function worker(string $socket): Application
{
    $app = new Application();
    $app->instance('request', Request::create('/'));
    $app->instance('config', new Repository([
        'session' => [
            'driver' => 'holdfast', 'lifetime' => 10, 'cookie' => 'laravel_session', 'expire_on_close' => false,
            'lottery' => [0, 1], 'path' => '/', 'domain' => null, 'secure' => null,
        ],
        'auth' => [
            'defaults' => ['guard' => 'web'],
            'guards' => ['web' => ['driver' => 'session', 'provider' => 'users']],
            'providers' => ['users' => ['driver' => 'any']],
        ],
        'holdfast' => ['url' => $socket, 'namespace' => '-', 'lock' => true, 'logger' => 'error_log'],
    ]));
    array_map([$app, 'register'], [
        CookieServiceProvider::class, SessionServiceProvider::class, AuthServiceProvider::class,
        HoldfastServiceProvider::class,
    ]);
    $app->boot();
    $app['auth']->provider('any', fn () => new Users());
    return $app;
}

// One page, served by the middleware StartSession. Returns the session's id afterwards, and what $work returned.
function page(Application $app, ?string $id, callable $work): array
{
    $outer = Container::getInstance();
    Container::setInstance($app);
    $session = $app['session']->driver();
    $session->flush();
    $app['auth']->forgetGuards();
    $request = Request::create('/', 'POST', [], ['laravel_session' => $id]);
    $request->setRouteResolver(fn () => null);
    $app->instance('request', $request);
    $response = (new StartSession($app['session']))->handle($request, function () use ($work, $session, &$result) {
        $result = $work($session);
        return new Response();
    });
    $app['events']->dispatch(new RequestHandled($request, $response));
    Container::setInstance($outer);
    return [$session->getId(), $result];
}

function scenario(string $socket, string $name): void
{
    [$one, $other] = [worker($socket), worker($socket)];
    [$id] = page($one, null, fn ($session) => $session->put('user', 'ann'));
    check('read', page($one, $id, fn ($session) => $session->get('user'))[1], 'ann');
    page($other, $id, fn ($session) => $session->put('cart', 1));
    check('what another worker wrote', page($one, $id, fn ($session) => $session->get('cart'))[1], 1);
    page($other, $id, fn ($session) => $session->invalidate());
    check('ended by another worker', page($one, $id, fn ($session) => $session->get('user'))[1], null);
    $logIn = fn () => auth()->loginUsingId($name);
    [$mine] = page($one, null, fn ($session) => $session->put('a', 1));
    [$mine] = page($one, $mine, $logIn);
    $devices = fn () => count(app(Sessions::class)->devices($name));
    check('devices', page($other, $mine, $devices)[1], 1);
    [$mine] = page($one, $mine, fn ($session) => $session->migrate(true));
    check('devices with another id', page($other, $mine, $devices)[1], 1);
    [$shared] = page($one, null, fn ($session) => $session->put('a', 1));
    page($one, $shared, function ($session) use ($other, $shared) {
        $session->put('b', 1);
        $session->save();
        page($other, $shared, fn ($session) => $session->put('theirs', 1));
    });
    check('saved twice', page($other, $shared, fn ($session) => $session->get('theirs'))[1], 1);
    page($one, $shared, function ($session) use ($other, $shared) {
        $session->put('b', 2);
        $session->save();
        page($other, $shared, fn ($session) => $session->put('theirs', 2));
        $session->put('b', 3);
    });
    $both = fn ($session) => [$session->get('b'), $session->get('theirs')];
    check('changed after it was saved', page($other, $shared, $both)[1], [3, 2]);
    page($one, $shared, function ($session) use ($other, $shared) {
        // The lock ends with its connection, as at a restart of the daemon.
        (fn () => $this->connection->close())->call(app(Backend::class));
        page($other, $shared, fn ($session) => $session->put('theirs', 3));
        $session->put('b', 4);
    });
    check('written after a lock was lost', page($other, $shared, $both)[1], [4, 3]);
    check('a visitor\'s session', page($one, null, fn ($session) => $session->put('b', 1) ?? $devices())[1], 1);
    check('devices beside a visitor', page($other, $mine, $devices)[1], 1);
    check('all ended', page($other, null, fn () => app(Sessions::class)->logoutEverywhere($name))[1], 1);
    [$mine] = page($one, null, fn ($session) => [$logIn(), $session->put('a', 1)]);
    [$mine] = page($one, $mine, function ($session) use ($name) {
        app(Sessions::class)->logoutEverywhere($name);
        $session->migrate(true);
    });
    check('renewed after a logout elsewhere', page($other, $mine, fn ($session) => $session->get('a'))[1], null);
    // The form of the login page carries a token: it must still be there when the form comes back.
    [$next, $token] = page($one, $id, fn ($session) => $session->token());
    check('another id', $next !== $id, true);
    check('its token', page($other, $next, fn ($session) => $session->token()), [$next, $token]);
    check('a planted id', page($one, str_repeat('ab', 20), fn () => null)[0] !== str_repeat('ab', 20), true);
}

main($argv, Application::VERSION . ', PHP ' . PHP_VERSION, 'scenario');
