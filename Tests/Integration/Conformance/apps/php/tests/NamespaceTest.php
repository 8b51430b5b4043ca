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
    'names are validated' => function (): void {
        $parse = fn (mixed $name): ?string => (new Settings(['namespace' => $name]))->namespace;
        same([null, '0', 'A.b_c-1'], array_map($parse, ['-', '0', 'A.b_c-1']));
        foreach (["shop\n", '-a', 'a@1', '{a}', 'a:b', str_repeat('a', 65), true] as $name) {
            thrown(InvalidArgumentException::class, fn () => $parse($name));
        }
    },
    'no driver starts with namespace_since' => function (): void {
        $start = fn () => new PhpSessions(['namespace' => 'shop', 'namespace_since' => '2020-01-01'] + REQUIRED);
        $message = thrown(InvalidArgumentException::class, $start);
        same(1, preg_match('/"namespace_since".*on 1.3, keep the name/', $message));
        foreach ([null, '', false] as $unset) {
            same('shop', (new Settings(['namespace' => 'shop', 'namespace_since' => $unset]))->namespace);
        }
    },
    'no session, lock, limit, logout or count crosses between apps' => function (): void {
        foreach (pairs() as [$own, $other]) {
            [$id, $user] = [newName(), newName()];
            $login = TIMES + ['USER' => [$user], 'LIMIT' => [1, 'REJECT']];
            $own->create($id, 'own', $login);
            same([Backend::UNKNOWN, true], [$other->get($id, null), $other->create($id, 'other', $login)]);
            same([true, true], [tryLock($own, $id, 5) !== null, tryLock($other, $id, 5) !== null]);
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
