<?php
// SPDX-License-Identifier: Apache-2.0
// HoldfastSessionHandler of Sources/Drivers behind Laravel's session manager. One manager serves many pages, as
// in a worker of Octane's.

use Illuminate\Config\Repository;
use Illuminate\Container\Container;
use Illuminate\Session\SessionManager;

require __DIR__ . '/session.php';
require __DIR__ . '/../../../../Sources/Drivers/php/HoldfastSessionHandler.php';
foreach (['Session', 'Config', 'Container'] as $part) {
    $file = "/usr/share/php/Illuminate/$part/autoload.php";
    is_file($file) || skip('apt-get install php-illuminate-session');
    require_once $file;
}
extension_loaded('redis') || skip('apt-get install php-cli php-redis: the extension redis is not loaded');

function worker(string $socket): SessionManager
{
    $app = new Container();
    $settings = ['driver' => 'holdfast', 'lifetime' => 10, 'cookie' => 'laravel_session'];
    $app->instance('config', new Repository(['session' => $settings]));
    $manager = new SessionManager($app);
    $renew = fn () => $manager->driver()->setId(null);
    $manager->extend('holdfast', fn () => new HoldfastSessionHandler($socket, onUnknownID: $renew, namespace: '-', userKey: false));
    return $manager;
}

// One page, as the middleware StartSession serves it. Returns the id that its cookie has, and what $work returned.
function page(SessionManager $worker, ?string $id, callable $work): array
{
    $session = $worker->driver();
    $session->flush();
    $session->setId($id);
    $session->start();
    $result = $work($session);
    $id = $session->getId();
    $session->save();
    return [$id, $result];
}

function session(string $socket, string $name): void
{
    [$one, $other] = [worker($socket), worker($socket)];
    [$id] = page($one, null, fn ($session) => $session->put('user', 'ann'));
    check('read', page($one, $id, fn ($session) => $session->get('user'))[1], 'ann');
    page($other, $id, fn ($session) => $session->put('cart', 1));
    check('what another worker wrote', page($one, $id, fn ($session) => $session->get('cart'))[1], 1);
    page($other, $id, fn ($session) => $session->invalidate());
    check('ended by another worker', page($one, $id, fn ($session) => $session->get('user'))[1], null);
    // Laravel makes a login's new id itself, and its events say whose it is.
    $logIn = function ($session) use ($name) {
        $session->migrate(true);
        $session->getHandler()->belongsTo($name);
    };
    [$mine] = page($one, null, fn ($session) => $session->put('a', 1));
    [$mine] = page($one, $mine, $logIn);
    $devices = fn ($session) => count($session->getHandler()->devices($name));
    check('devices', page($other, $mine, $devices)[1], 1);
    [$mine] = page($one, $mine, function ($session) use ($name) {
        $session->getHandler()->belongsTo($name); // As each page says that knows its user.
        $session->migrate(true);
    });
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
        $session->put('b', 3); // The last one wins, as with Laravel's own.
    });
    check('changed after it was saved', page($other, $shared, fn ($session) => $session->get('b'))[1], 3);
    try {
        page($one, $shared, function ($session) use ($other, $shared) {
            // The lock ends with its connection, as at a restart of the daemon.
            $backend = (fn () => $this->backend)->call($session->getHandler());
            (fn () => $this->socket = null)->call((fn () => $this->connection)->call($backend));
            page($other, $shared, fn ($session) => $session->put('theirs', 3));
            $session->put('b', 4);
        });
    } catch (RuntimeException) {
    }
    check('written after a lock was lost', page($other, $shared, fn ($session) => $session->get('theirs'))[1], 3);
    check('a visitor\'s session', page($one, null, fn ($session) => $session->put('b', 1) ?? $devices($session))[1], 1);
    check('devices beside a visitor', page($other, $mine, $devices)[1], 1);
    check('all ended', page($other, null, fn ($session) => $session->getHandler()->logOutEverywhere($name))[1], 1);
    [$mine] = page($one, null, fn ($session) => $logIn($session) ?? $session->put('a', 1));
    [$mine] = page($one, $mine, function ($session) use ($name) {
        $session->getHandler()->belongsTo($name);
        $session->getHandler()->logOutEverywhere($name);
        $session->migrate(true);
    });
    check('renewed after a logout elsewhere', page($other, $mine, fn ($session) => $session->get('a'))[1], null);
    // The form of the login page carries a token: it must still be there when the form comes back.
    [$next, $token] = page($one, $id, fn ($session) => $session->token());
    check('another id', $next !== $id, true);
    check('its token', page($other, $next, fn ($session) => $session->token()), [$next, $token]);
    check('a planted id', page($one, str_repeat('ab', 20), fn () => null)[0] !== str_repeat('ab', 20), true);
}

main($argv, phpversion('redis') . ', PHP ' . PHP_VERSION, 'session', fn () => throw new LogicException('no loop'));
