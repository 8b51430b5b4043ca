<?php
// SPDX-License-Identifier: Apache-2.0
// Holdfast\PhpSessions of Sources/Drivers. Every page is a process's own: a new driver, and what the
// browser would send back.

require __DIR__ . '/session.php';
require __DIR__ . '/../../../../Sources/Drivers/php/autoload.php';
if (!extension_loaded('redis')) {
    skip('apt-get install php-cli php-redis: the extension redis is not loaded');
}
foreach (['use_strict_mode' => '1', 'use_cookies' => '0', 'use_only_cookies' => '0', 'cache_limiter' => ''] as $name => $value) {
    ini_set("session.$name", $value);
}

function install(string $socket): Holdfast\PhpSessions
{
    return new Holdfast\PhpSessions(['url' => $socket, 'namespace' => '-', 'user_key' => false]);
}

// One page: $work gets the driver. Returns the session's id afterwards and what $work returned.
function page(string $socket, ?string $id, callable $work): array
{
    $sessions = install($socket);
    session_id($id ?? '');
    session_start();
    try {
        $result = $work($sessions);
        $id = session_id();
        session_status() === PHP_SESSION_ACTIVE && session_write_close();
        return [$id, $result];
    } finally {
        session_status() === PHP_SESSION_ACTIVE && session_abort();
        $_SESSION = [];
    }
}

function session(string $socket, string $name): void
{
    $redis = new Redis();
    $redis->connect($socket);
    $exists = fn (string $id) => $redis->rawCommand('SESSION.GET', $id, 'NOTOUCH') !== false;
    [$bot] = page($socket, null, fn () => null);
    check('a bot has no session', $exists($bot), false);
    [$id] = page($socket, null, fn () => $_SESSION['user'] = 'ann');
    check('read', page($socket, $id, fn () => $_SESSION['user'])[1], 'ann');
    $twice = function () {
        $_SESSION['first'] = 1;
        session_write_close();
        session_start();
        return $_SESSION;
    };
    check('opened again on the first page', page($socket, null, $twice)[1], ['first' => 1]);
    [$other] = page($socket, null, fn () => $_SESSION['a'] = 1);
    page($socket, $other, function () {
        session_create_id();
        $_SESSION['b'] = 2;
    });
    check('written after an id was made', page($socket, $other, fn () => $_SESSION)[1], ['a' => 1, 'b' => 2]);
    $planted = str_repeat('ab', 32);
    check('an unknown id is not adopted', page($socket, $planted, fn () => $_SESSION['x'] = 1)[0] !== $planted, true);
    $user = "user-$name";
    [$next] = page($socket, $id, function ($sessions) use ($user) {
        $_SESSION['cart'] = 1;
        $sessions->login($user);
    });
    check('after the login', [$next !== $id, page($socket, $next, fn () => $_SESSION)[1]], [true, ['user' => 'ann', 'cart' => 1]]);
    // A request that was under way keeps its cookie, and changes nothing.
    check('with the old id', page($socket, $id, fn () => $_SESSION['late'] = 1)[0], $id);
    check('not written', $exists($id), false);
    check('devices', page($socket, $next, fn ($sessions) => count($sessions->devices($user)))[1], 1);
    [$last] = page($socket, $next, fn () => session_regenerate_id(true));
    check('with another id', [$exists($next), page($socket, $last, fn () => $_SESSION['cart'])[1]], [false, 1]);
    check('still the user\'s', page($socket, $last, fn ($sessions) => count($sessions->devices($user)))[1], 1);
    // Who is under way with the old id keeps its cookie.
    check('with an id that was renewed', page($socket, $next, fn () => $_SESSION['late'] = 1)[0], $next);
    check('not written either', $exists($next), false);
    // Else PHP would give the visitor another id: nobody is logged out by an outage.
    install("$socket.missing");
    session_id($last);
    try {
        check('a page in an outage', session_start(), 'an error');
    } catch (Holdfast\Exception\UnavailableException) {
    }
    check('the session after an outage', page($socket, $last, fn () => $_SESSION['cart']), [$last, 1]);
    [$visit] = page($socket, $last, function () {
        session_destroy();
        session_start();
        $_SESSION = ['note' => 1];
    });
    check('gone', $exists($last), false);
    check('nobody\'s after the logout', page($socket, $visit, fn ($sessions) => $sessions->devices($user))[1], []);

    [$last] = page($socket, null, function ($sessions) use ($user) {
        $_SESSION['a'] = 1;
        $sessions->login($user);
    });
    [$visit] = page($socket, $last, function () {
        $_SESSION = [];
        session_regenerate_id(true);
        $_SESSION['note'] = 1;
    });
    check('nobody\'s after another logout', page($socket, $visit, fn ($sessions) => $sessions->devices($user))[1], []);

    [$last] = page($socket, null, function ($sessions) use ($user) {
        $_SESSION['a'] = 1;
        $sessions->login($user);
    });
    [$renewed] = page($socket, $last, function () use ($redis, $user) {
        $redis->rawCommand('SESSION.LOGOUTALL', $user);
        session_regenerate_id(true);
    });
    check('renewed after a logout elsewhere', $exists($renewed), false);
    [$last] = page($socket, null, function ($sessions) use ($user) {
        $_SESSION['a'] = 1;
        $sessions->login($user);
    });
    [$renewed] = page($socket, $last, function ($sessions) use ($redis, $user) {
        $redis->rawCommand('SESSION.LOGOUTALL', $user);
        session_regenerate_id(true);
        $sessions->login($user);
    });
    check('a login after a logout elsewhere', page($socket, $renewed, fn () => $_SESSION)[1], ['a' => 1]);
    page($socket, $renewed, fn () => session_destroy());

    // Ten processes add one each.
    [$id] = page($socket, null, fn () => $_SESSION['n'] = 0);
    $add = [PHP_BINARY, __FILE__, 'add', $socket, $id];
    $running = array_map(fn () => proc_open($add, [], $pipes), range(1, 10));
    foreach ($running as $process) {
        proc_close($process);
    }
    check('counted in parallel', page($socket, $id, fn () => $_SESSION['n'])[1], 10);
}

if ($argv[1] === 'add') {
    page($argv[2], $argv[3], function () {
        $n = $_SESSION['n'];
        usleep(5000);
        $_SESSION['n'] = $n + 1;
    });
    exit(0);
}
main($argv, phpversion('redis') . ', PHP ' . PHP_VERSION, 'session');
