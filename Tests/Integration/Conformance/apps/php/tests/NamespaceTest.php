<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Backend\Backend;
use Holdfast\Exception\HoldfastException;
use Holdfast\PhpSessions;
use Holdfast\Settings;

require __DIR__ . '/support.php';

// A lost event would block forever.
pcntl_alarm(300);

/** @return iterable<array{Backend, Backend}> Two apps on each kind of backend, of which one may be unnamed. */
function pairs(): iterable
{
    foreach ([getenv('APP_URL'), 'memory://', 'file://' . getenv('APP_GATES') . '/namespaces'] as $url) {
        foreach ([['shop', 'admin'], ['shop', '-'], ['-', 'admin']] as $names) {
            yield array_map(fn (string $name) => backend(['url' => $url, 'namespace' => $name]), $names);
        }
    }
}

runTests([
    'no driver starts without a namespace' => function (): void {
        foreach ([null, '', false] as $name) {
            $start = fn () => new PhpSessions(['url' => 'memory://', 'namespace' => $name] + REQUIRED);
            same(1, preg_match('/"namespace".*"shop".*"-"/', thrown(InvalidArgumentException::class, $start)));
        }
    },
    'names and times are validated' => function (): void {
        date_default_timezone_set('Asia/Tokyo');
        $selector = fn (mixed $name, mixed $since = null): ?string
            => (new Settings(['namespace' => $name, 'namespace_since' => $since]))->selector();
        same([null, '0', 'A.b_c-1'], [$selector('-', ''), $selector('0'), $selector('A.b_c-1')]);
        $texts = ['2030-01-01', '2030-01-01T00:00', '2030-01-01T00:00:00.5Z', '2030-01-01 02:00:00+02:00'];
        foreach ([...$texts, 1893456000, new DateTime('2030-01-01 09:00')] as $time) {
            same('shop@1893456000', $selector('shop', $time));
        }
        foreach (["shop\n", '-a', 'a@1', '{a}', 'a:b', str_repeat('a', 65), true] as $name) {
            thrown(InvalidArgumentException::class, fn () => $selector($name));
        }
        foreach ([1893456000000, 20300101] as $implausible) {
            thrown(InvalidArgumentException::class, fn () => $selector('a', $implausible));
        }
        thrown(InvalidArgumentException::class, fn () => $selector('-', '2030-01-01'));
        foreach ([['', '2030-01-01'], ['a', 'tomorrow'], ['a', '2030-02-30'], ['a', '2030-13-01'], ['a', -1]] as $bad) {
            thrown(InvalidArgumentException::class, fn () => $selector(...$bad));
        }
    },
    'no session, lock, limit, logout or count crosses between apps' => function (): void {
        foreach (pairs() as [$own, $other]) {
            [$id, $user] = [newName(), newName()];
            $login = TIMES + ['USER' => [$user], 'LIMIT' => [1, 'REJECT']];
            $own->create($id, 'own', $login);
            same([Backend::UNKNOWN, true], [$other->get($id, null), $other->create($id, 'other', $login)]);
            same([true, true], [$own->lock($id, 5) !== null, $other->lock($id, 5) !== null]);
            same([1, 'own'], [$other->logoutAll($user, null), $own->get($id, null)->data]);
            same([1, 1], [$own->countFailedLogin($user, null), $other->countFailedLogin($user, null)]);
        }
    },
    'no event crosses between apps' => function (): void {
        foreach (pairs() as [$own, $other]) {
            // Both events come from the user's shard, so they are published in order.
            $own->create($id = newName(), '', TIMES + ['USER' => [$user = newName()]]);
            foreach ($own->revocations() as $event) {
                if ($event->type === 'missed') {
                    $other->logoutAll($user, null);
                    $own->logoutAll($user, $id);
                } elseif ($event->user === $user) {
                    same($own->handle($id, null), $event->except);
                    break;
                }
            }
        }
    },
    'a session from a previous store is adopted into the namespace' => function (): void {
        command('SET', 'old:' . ($key = newName()), 'a|i:1;', 'EX', 600);
        $settings = ['namespace' => 'shop', 'migrate' => true, 'migrate_prefix' => 'old:', 'since' => time()];
        $settings['fallback'] = fallback([$row = newName() => 'a|i:1;']);
        foreach ([$key, $row] as $id) {
            same([['a' => 1], null], [newSession($settings)->load($id), command('SESSION.GET', $id)]);
        }
    },
    'a daemon without namespaces is an error that does not quote the id' => function (): void {
        $id = command('SESSION.CREATE', 'a|i:1;')[0];
        $refuse = fn (string $request) => str_contains($request, "SESSION.IN\r")
            ? "-ERR unknown command 'SESSION.IN', with args beginning with: '$id'\r\n"
            : null;
        $stop = fn (string $message) => throw new HoldfastException($message);
        foreach ([fn ($app) => $app->get($id, null), fn ($app) => $app->revocations()->current()] as $use) {
            withServer(relay($refuse), function (string $path) use ($id, $use, $stop): void {
                $app = backend(['url' => $path, 'namespace' => 'shop', 'logger' => $stop]);
                $message = thrown(HoldfastException::class, fn () => $use($app));
                same([true, false], [str_contains($message, 'upgrade holdfastd'), str_contains($message, $id)]);
            });
        }
    },
    'an automatic revocation goes ahead without the list only after OVERLOADED' => function (): void {
        foreach (['OVERLOADED' => 0, 'NOMASTER' => 1] as $code => $left) {
            command('SESSION.CREATE', 'a|i:1;', 'USER', $user = newName());
            $refuse = fn (string $request) => str_contains($request, 'SESSION.LIST') ? "-$code try again\r\n" : null;
            withServer(relay($refuse), function (string $path) use ($user, $left): void {
                $revoke = fn () => (new PhpSessions(REQUIRED + ['url' => $path]))->revokeAutomatically($user);
                $left ? thrown(HoldfastException::class, $revoke) : $revoke();
            });
            same($left, count(backend()->sessionsOf($user)));
        }
    },
    'each ignored part of the URL is logged once, without its value' => function (): void {
        $urls = ['redis://:secret@127.0.0.1:1/2' => 1, 'unix://' . getenv('APP_URL') . '?db=2&auth=secret' => 2];
        foreach ($urls as $url => $count) {
            $settings = ['url' => $url, 'logger' => [$log = new ArrayObject(), 'append']];
            array_map('backend', [$settings, $settings]);
            same([$count, []], [count($log), preg_grep('/secret/', (array) $log)]);
            same(1, preg_match('/database.*"namespace"/', $log[0]));
        }
    },
    'a warning does not reach an error handler that disregards the @ operator' => function (): void {
        set_error_handler(fn (int $level, string $message) => throw new ErrorException($message));
        try {
            backend(['url' => 'unix:///' . newName() . '?db=2', 'logger' => [$log = new ArrayObject(), 'append']]);
        } finally {
            restore_error_handler();
        }
        same(1, count($log));
    },
    'ignored options of plain PHP are logged' => function (): void {
        $settings = ['url' => 'memory://', 'guard' => 'web', 'logger' => [$log = new ArrayObject(), 'append']];
        PhpSessions::start(REQUIRED + $settings, ['gc_maxlifetime' => 60, 'save_path' => getenv('APP_GATES')]);
        same(['guard', 'save_path'], quotedNames($log));
    },
]);
