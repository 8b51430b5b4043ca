<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Backend\Address;
use Holdfast\Backend\Backend;
use Holdfast\Backend\MemoryState;
use Holdfast\Exception\ConnectionException;
use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionBusyException;
use Holdfast\Exception\UnavailableException;
use Holdfast\Native\NativeFormat;
use Holdfast\Session;
use Holdfast\Settings;
use Holdfast\Visitor;

require __DIR__ . '/support.php';

/** A relay that closes its first connection instead of delivering the reply to a command. */
function losingReplyTo(string $name): Closure
{
    return function ($client, int $number) use ($name): void {
        $daemon = stream_socket_client('unix://' . getenv('APP_URL'));
        while ($request = fread($client, 65536)) {
            fwrite($daemon, $request);
            $reply = fread($daemon, 65536);
            if ($number === 0 && str_contains($request, $name)) {
                return;
            }
            fwrite($client, $reply);
        }
    };
}

/** Closes the session's connection, as a restart of the daemon does, and waits until its lock has ended. */
function loseLock(Session $session): void
{
    (fn () => $this->connection->close())->call((fn () => $this->backend)->call($session));
    ($backend = backend())->unlock($session->id(), tryLock($backend, $session->id(), 15));
}

runTests([
    'addresses are parsed' => function (): void {
        $parse = fn (string $url): array => array_values((array) new Address($url));
        same(['unix:///run/a.sock', null, null], $parse('/run/a.sock'));
        same(['unix:///run/a.sock', null, null], $parse('unix:///run/a.sock'));
        same(['tcp://example.invalid:6379', null, 'p@ss'], $parse('redis://:p%40ss@example.invalid'));
        same(['tls://[::1]:7000', 'app', 'secret'], $parse('rediss://app:secret@[::1]:7000'));
    },
    'an invalid address is not quoted' => function (): void {
        foreach (['', 'a.sock', 'http://:secret@h', 'redis://:secret@', 'redis://:secret@h?timeout=1'] as $url) {
            same(false, str_contains(thrown(InvalidArgumentException::class, fn () => new Address($url)), 'secret'));
        }
    },
    'an invalid setting is named' => function (): void {
        $invalid = [
            'idel' => 1, 'timeout' => 0, 'protocol' => 4, 'idle' => '1.5', 'limit' => true, 'limit_policy' => 'x',
            'bind' => 'on', 'lock' => 'maybe', 'remember_cookies' => 'a', 'logger' => 7, 'url' => [],
        ];
        foreach ($invalid as $name => $value) {
            $message = thrown(InvalidArgumentException::class, fn () => new Settings([$name => $value]));
            same(true, str_contains($message, "\"$name\""));
        }
    },
    'settings accept strings and null' => function (): void {
        $settings = new Settings(['lock' => 'false', 'limit' => '3', 'timeout' => '0.5', 'protocol' => null]);
        same([false, 3, 0.5, 2], [$settings->lock, $settings->limit, $settings->timeout, $settings->protocol]);
    },
    'large binary data survives in both protocols' => function (): void {
        foreach ([2, 3] as $protocol) {
            $backend = backend(['url' => getenv('APP_PASSWORD_URL'), 'protocol' => $protocol]);
            [$id, $data] = [newName(), str_repeat("\0\r\n\xff$-1", 40000)];
            $backend->create($id, $data, TIMES);
            same(true, $backend->get($id, null)->data === $data);
        }
    },
    'a missing password is explained' => function (): void {
        $url = preg_replace('~//.*@~', '//', getenv('APP_PASSWORD_URL'));
        $message = thrown(HoldfastException::class, fn () => backend(['url' => $url])->get(newName(), null));
        same(true, str_contains($message, '"password"'));
    },
    'a forked child has its own connection' => function (): void {
        [$backend, $id] = [backend(), newName()];
        $backend->create($id, '', TIMES);
        if (($child = pcntl_fork()) === 0) {
            exit(tryLock($backend, $id, 5) === null ? 1 : 0);
        }
        pcntl_waitpid($child, $status);
        same(0, $status);
        // On a shared connection, the child's lock would outlive the child.
        same(true, tryLock(backend(), $id, 15) !== null);
        same('', $backend->get($id, null)->data);
    },
    'a lost reply is retried without an error' => function (): void {
        foreach (['SESSION.CREATE', 'SESSION.GET', 'SESSION.SET', 'SESSION.REGENERATE'] as $name) {
            withServer(losingReplyTo($name), function (string $path): void {
                [$session, $id, $newId] = [newSession(['url' => $path]), newName(), newName()];
                $session->save($id, 'a|i:1;');
                same(['a' => 1], $session->load($id));
                $session->rotate($newId);
                $session->save($newId, 'a|i:2;');
                same([$newId, 'a|i:2;'], [$session->id(), command('SESSION.GET', $newId)[0]]);
            });
        }
    },
    'a server that is not Holdfast is an outage' => function (): void {
        foreach (["HTTP/1.1 400 Bad Request\r\n", "\$100\r\nshort", str_repeat("*1\r\n", 100)] as $reply) {
            withServer(fn ($client) => fread($client, 4096) && fwrite($client, $reply), function (string $path): void {
                thrown(ConnectionException::class, fn () => backend(['url' => $path])->get(newName(), null));
            });
        }
    },
    'a write after a lost lock does not overwrite another' => function (): void {
        $id = command('SESSION.CREATE', 'a|i:1;')[0];
        ($slow = newSession())->load($id);
        loseLock($slow);
        command('SESSION.SET', $id, 'a|i:2;');
        same('LOCKBUSY', strtok(thrown(SessionBusyException::class, fn () => $slow->save($id, 'a|i:3;')), ' '));
        same(['a|i:2;', false], [command('SESSION.GET', $id)[0], isLocked($id)]);
    },
    'without the lock, the last write wins' => function (): void {
        $id = command('SESSION.CREATE', 'a|i:1;')[0];
        ($slow = newSession(['lock' => false]))->load($id);
        same(false, isLocked($id));
        command('SESSION.SET', $id, 'a|i:2;');
        $slow->save($id, 'a|i:3;');
        same('a|i:3;', command('SESSION.GET', $id)[0]);
    },
    'the lock follows a login and ends with the write' => function (): void {
        ($session = newSession())->load(command('SESSION.CREATE', 'a|i:1;')[0]);
        $session->login(newName(), $id = newName(), 'a|i:2;');
        same(true, isLocked($id));
        $session->save($id, 'a|i:3;');
        same(['a|i:3;', false], [command('SESSION.GET', $id)[0], isLocked($id)]);
    },
    'a reporting binding logs the address and keeps the session' => function (): void {
        [$log, $id] = [[], newName()];
        $settings = new Settings(['bind' => 'report', 'logger' => function (string $line) use (&$log): void {
            $log[] = $line;
        }]);
        $from = fn (?string $ip) => new Session(backend(), $settings, new NativeFormat(null), new Visitor($ip));
        $from('192.0.2.1')->login(newName(), $id, 'a|i:1;');
        same(['a' => 1], $from('192.0.2.2')->load($id));
        same([true], array_map(fn (string $line) => str_contains($line, '192.0.2.2'), $log));
        thrown(HoldfastException::class, fn () => $from(null)->login(newName(), newName()));
    },
    'migration leaves an undecodable key alone' => function (): void {
        command('SET', 'old:' . ($id = newName()), 'a|i:1', 'EX', 600);
        same(null, newSession(['migrate' => true, 'migrate_prefix' => 'old:'])->load($id));
        same('a|i:1', command('GET', "old:$id"));
    },
    'memory:// is shared within the process until it is reset' => function (): void {
        newSession(['url' => 'memory://'])->login('ann', $id = newName(), 'a|i:1;');
        same(['a' => 1], newSession(['url' => 'memory://'])->load($id));
        same(null, command('SESSION.GET', $id));
        MemoryState::reset();
        same(Backend::UNKNOWN, backend(['url' => 'memory://'])->get($id, null));
    },
    'the autoloader loads through a symbolic link, without Composer or extensions' => function (): void {
        $link = getenv('APP_GATES') . '/link.php';
        symlink(getenv('APP_DIRECTORY') . '/vendor/holdfast/sessions/autoload.php', $link);
        $code = 'require $argv[1];'
            . '$settings = new Holdfast\Settings(["url" => $argv[2], "namespace" => "-"]);'
            . 'echo Holdfast\Backend\Backends::open($settings)->logoutAll("nobody", null);';
        $command = [PHP_BINARY, '-n', '-r', $code, $link, getenv('APP_URL')];
        same('0', shell_exec(implode(' ', array_map('escapeshellarg', $command))));
    },
    'stack traces contain no password and no session id' => function (): void {
        if (PHP_VERSION_ID < 80200) {
            // SensitiveParameter has no effect yet.
            return;
        }
        ini_set('zend.exception_ignore_args', '0');
        [$secret, $traces] = [newName(), []];
        $wrong = ['url' => getenv('APP_PASSWORD_URL'), 'password' => $secret];
        foreach ([$wrong, ['url' => '/missing.sock'], ['url' => "http://:$secret@h"]] as $values) {
            try {
                newSession($values)->load($secret);
            } catch (Exception $error) {
                $own = fn (array $frame): bool => str_starts_with($frame['class'] ?? '', 'Holdfast');
                $traces[] = str_contains(print_r(array_filter($error->getTrace(), $own), true), $secret);
            }
        }
        same([false, false, false], $traces);
    },
    'file:// keeps its file private and follows no symbolic link' => function (): void {
        $directory = getenv('APP_GATES') . '/' . newName();
        $backend = backend(['url' => "file://$directory"]);
        $backend->create(newName(), 'a|i:1;', TIMES);
        same([0700, 0600], [fileperms($directory) & 0777, fileperms("$directory/sessions") & 0777]);
        unlink("$directory/sessions");
        file_put_contents("$directory/other", 'kept');
        symlink("$directory/other", "$directory/sessions");
        thrown(HoldfastException::class, fn () => $backend->create(newName(), 'a|i:1;', TIMES));
        same('kept', file_get_contents("$directory/other"));
    },
    'a lock that could not be released ends with its connection' => function (): void {
        $refuse = fn (string $request) => str_contains($request, 'UNLOCK') ? "-OVERLOADED try again\r\n" : null;
        withServer(relay($refuse), function (string $path): void {
            $session = newSession(['url' => $path]);
            $session->lock->isRenewed = true;
            $session->load($id = command('SESSION.CREATE', 'a|i:1;')[0]);
            $session->release();
            same(true, tryLock(backend(), $id, 15) !== null);
        });
    },
    'creating a session that no replica confirms throws UnavailableException' => function (): void {
        $fail = fn (string $request) => str_contains($request, 'CREATE') ? "-UNREPLICATED by 0 replicas\r\n" : null;
        withServer(relay($fail), function (string $path): void {
            $backend = backend(['url' => $path]);
            thrown(UnavailableException::class, fn () => $backend->create(newName(), 'a|i:1;', []));
            thrown(UnavailableException::class, fn () => $backend->adopt(newName(), 'a|i:1;', []));
        });
    },
    'a request does not wait for its own lock' => function (): void {
        $id = command('SESSION.CREATE', 'a|i:1;')[0];
        same([false], renewalsOf(function (string $path) use ($id): void {
            $backend = backend(['url' => $path]);
            $settings = new Settings(['lock' => true, 'lock_wait' => 1]);
            $open = fn () => new Session($backend, $settings, new NativeFormat('user_id'), new Visitor());
            [$first, $second] = [$open(), $open()];
            same([['a' => 1], ['a' => 1]], [$first->load($id), $second->load($id)]);
            $second->release();
            same(true, isLocked($id));
        }));
    },
    'a lock ends with its request even if a child process has inherited the connection' => function (): void {
        foreach (['exit;', 'trigger_error("fatal", E_USER_ERROR);'] as $end) {
            $id = command('SESSION.CREATE', 'a|i:1;')[0];
            $script = 'require $argv[1]; $session = newSession(); $session->lock->isRenewed = true;'
                . '$session->load($argv[2]); echo exec("sleep 600 >/dev/null 2>&1 & echo $!"), "\n";' . $end;
            $arguments = [PHP_BINARY, '-r', $script, __DIR__ . '/support.php', $id];
            exec(implode(' ', array_map('escapeshellarg', $arguments)) . ' 2>/dev/null', $lines);
            [$child, $lines] = [(int) $lines[0], []];
            same(true, $child > 0);
            try {
                same(false, isLocked($id));
            } finally {
                posix_kill($child, SIGKILL);
            }
        }
    },
    'a long-lived worker asks for no renewal unless its adapter does' => function (): void {
        same([false], renewalsOf(fn (string $path) => newSession(['url' => $path])->load(newName())));
    },
    'a replaced id is protected for ten seconds, or without an age for as long as it is reported' => function (): void {
        $outcomes = [' (9999 ms ago)' => Backend::SUPERSEDED, ' (10000 ms ago)' => Backend::REFUSED];
        foreach ($outcomes + ['' => Backend::SUPERSEDED] as $age => $expected) {
            withServer(relay(fn () => "-NOSESSION regenerated: the id was replaced$age\r\n"), fn (string $path)
                => same($expected, backend(['url' => $path])->get(newName(), null)));
        }
    },
    'a write after a lost lock keeps the changes to other keys' => function (): void {
        $id = command('SESSION.CREATE', 'a|i:1;b|i:1;c|i:1;')[0];
        ($slow = newSession())->load($id);
        loseLock($slow);
        command('SESSION.SET', $id, 'a|i:2;b|i:1;c|i:1;');
        $slow->save($id, 'a|i:1;b|i:3;d|O:8:"stdClass":0:{}');
        same('a|i:2;b|i:3;d|O:8:"stdClass":0:{}', command('SESSION.GET', $id)[0]);
    },
    'a change that no replica confirms is an outage' => function (): void {
        $changes = [
            'SESSION.SET' => fn (Session $session) => $session->save($session->id(), 'a|i:2;'),
            'SESSION.TOUCH' => fn (Session $session) => $session->expireAfter(60),
            'SESSION.REGENERATE' => fn (Session $session) => $session->rotate(newName()),
        ];
        foreach ($changes as $name => $change) {
            foreach ([true, false] as $locks) {
                withServer(unconfirmed($name), function (string $path) use ($change, $locks): void {
                    $session = newSession(['url' => $path, 'lock' => $locks]);
                    $session->load($id = command('SESSION.CREATE', 'a|i:1;')[0]);
                    thrown(UnavailableException::class, fn () => $change($session));
                    same(false, isLocked($id));
                });
            }
        }
    },
    'of two equal changes, the one without the lock fails, unless it never locked and removes' => function (): void {
        // The other request's data, this one's, and the result for a request that never asked for the lock.
        $cases = [['n|i:2;', 'n|i:2;', null], ['n|i:2;b|i:1;', 'n|i:2;', null], ['b|i:1;', 'c|i:1;', 'b|i:1;c|i:1;']];
        foreach ($cases as [$theirs, $mine, $merged]) {
            foreach (['lost', 'skipped'] as $lock) {
                ($slow = newSession())->lock->choose($lock === 'lost');
                $slow->load($id = command('SESSION.CREATE', 'n|i:1;')[0]);
                loseLock($slow);
                ($quick = newSession())->load($id);
                $quick->save($id, $theirs);
                $expected = $lock === 'skipped' ? $merged : null;
                $save = fn () => $slow->save($id, $mine);
                $expected === null ? thrown(SessionBusyException::class, $save) : $save();
                same($expected ?? $theirs, command('SESSION.GET', $id)[0]);
            }
        }
    },
    "a lost reply to a new session's save is not a conflict" => function (): void {
        withServer(losingReplyTo('SESSION.SET'), function (string $path): void {
            ($session = newSession(['url' => $path]))->login(newName(), $id = newName());
            $session->save($id, 'a|i:1;');
            same('a|i:1;', command('SESSION.GET', $id)[0]);
        });
    },
]);
