<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Backend\Address;
use Holdfast\Backend\Backend;
use Holdfast\Backend\Backends;
use Holdfast\Backend\Connection;
use Holdfast\Exception\SessionBusyException;
use Holdfast\Fallback;
use Holdfast\Native\NativeFormat;
use Holdfast\Session;
use Holdfast\Settings;
use Holdfast\Visitor;

require_once getenv('APP_DIRECTORY') . '/vendor/autoload.php';

const TIMES = ['IDLE' => [600], 'ABSOLUTE' => [600]];
/** The settings that plain PHP requires. */
const REQUIRED = ['namespace' => '-', 'user_key' => 'user_id'];

// phpcs:ignore PSR1.Classes.ClassDeclaration.MissingNamespace
final class UserId
{
    public function __construct(private string $text)
    {
    }

    public function __toString(): string
    {
        return $this->text;
    }
}

/** @param array<string, Closure> $tests */
function runTests(array $tests): void
{
    $failures = 0;
    foreach ($tests as $name => $test) {
        try {
            $test();
        } catch (Throwable $error) {
            $failures++;
            fwrite(STDERR, "FAIL  $name: $error\n");
        }
    }
    fwrite(STDERR, basename($_SERVER['argv'][0]) . ': ' . count($tests) . " tests, $failures failed\n");
    exit($failures === 0 ? 0 : 1);
}

function same(mixed $expected, mixed $actual): void
{
    if ($expected !== $actual) {
        throw new LogicException('expected ' . var_export($expected, true) . ', got ' . var_export($actual, true));
    }
}

/** Returns the message of the expected exception. */
function thrown(string $class, Closure $body): string
{
    try {
        $body();
    } catch (Throwable $error) {
        return $error instanceof $class ? $error->getMessage() : throw $error;
    }
    throw new LogicException("expected a $class");
}

function newName(): string
{
    return bin2hex(random_bytes(20));
}

/** @param array<string, mixed> $settings */
function backend(array $settings = []): Backend
{
    return Backends::open(new Settings($settings + ['url' => getenv('APP_URL'), 'namespace' => '-']));
}

/** Sends a command on a connection of its own. */
function command(string|int ...$command): mixed
{
    return (new Connection(new Address(getenv('APP_URL')), new Settings()))->call($command);
}

/** Returns the token of an existing session's lock, or null if the lock stays busy. */
function tryLock(Backend $backend, string $id, float $waitSeconds): ?string
{
    try {
        return $backend->lock($id, null, $waitSeconds, 0, 'test')->token
            ?? throw new LogicException('no such session');
    } catch (SessionBusyException) {
        return null;
    }
}

/** Unlike `tryLock()`, this does not read the session, so its binding does not matter. */
function isLocked(string $id): bool
{
    $connection = new Connection(new Address(getenv('APP_URL')), new Settings());
    $reply = $connection->call(['SESSION.LOCK', $id, 'SCOPE', 'CONNECTION', 'WAIT', 1], ['LOCKBUSY']);
    is_array($reply) && $connection->call(['SESSION.UNLOCK', $id, $reply[0]]);
    return !is_array($reply);
}

/** @return array{float, float} The session's TTL in hours, and the days until its absolute deadline. */
function timeLeft(string $id): array
{
    $reply = command('SESSION.GET', $id, 'NOTOUCH', 'FULL');
    return [round($reply[3] / 3600e3), round(($reply[7] / 1000 - time()) / 86400)];
}

/** Makes the replacement of this id appear to be ten seconds old. */
function ageSupersededId(string $id): void
{
    $command = ['HINCRBY', 'session:{' . hash('sha256', $id) . '}', 'replaced', -10000];
    same(true, (new Connection(new Address(getenv('APP_URL')), new Settings()))->call($command, [], 1) > 0);
}

/** @param array<string, mixed> $values The session locks by default, as in plain PHP. */
function newSession(array $values = []): Session
{
    $values += ['lock' => true];
    return new Session(backend($values), new Settings($values), new NativeFormat('user_id'), new Visitor());
}

/** Runs the body with the path of a socket whose connections a child process passes to the closure. */
function withServer(Closure $serve, Closure $body): void
{
    $path = getenv('APP_GATES') . '/' . bin2hex(random_bytes(4));
    $listener = stream_socket_server("unix://$path");
    $child = pcntl_fork();
    if ($child === 0) {
        for ($number = 0; $client = @stream_socket_accept($listener, 60); $number++) {
            $serve($client, $number);
            fclose($client);
        }
        exit(0);
    }
    try {
        $body($path);
    } finally {
        posix_kill($child, SIGKILL);
        pcntl_waitpid($child, $status);
    }
}

/** A relay to the daemon. The closure gets each request, and returns a reply to send instead, or null. */
function relay(Closure $intercept): Closure
{
    return function ($client) use ($intercept): void {
        $daemon = stream_socket_client('unix://' . getenv('APP_URL'));
        while ($request = fread($client, 65536)) {
            fwrite($client, $intercept($request) ?? (fwrite($daemon, $request) ? fread($daemon, 65536) : ''));
        }
    };
}

/** A relay for which no replica confirms this command. */
function unconfirmed(string $name): Closure
{
    return relay(fn (string $request) => str_contains($request, "$name\r") ? "-UNREPLICATED by 0 replicas\r\n" : null);
}

function olderDaemon(): Closure
{
    return relay(fn (string $request) => preg_match('/SESSION.CREATE.*IFNOTREVOKED/s', $request)
        ? "-ERR SESSION.X: argument 3 is not a valid option; allowed: IP\r\n"
        : null);
}

/** Runs the body with a socket path, and returns for each lock that it takes whether the lock is renewed. */
function renewalsOf(Closure $body): array
{
    touch($log = getenv('APP_GATES') . '/' . newName());
    withServer(relay(function (string $request) use ($log): void {
        if (str_contains($request, 'SESSION.LOCK')) {
            file_put_contents($log, (int) str_contains($request, "RENEW\r\n\$7\r\n3600000") . "\n", FILE_APPEND);
        }
    }), $body);
    return array_map(fn (string $line) => $line === "1\n", file($log));
}

/** Runs the body with a socket path, and returns the names of the session commands that it sends. */
function commandsOf(Closure $body): string
{
    touch($log = getenv('APP_GATES') . '/' . newName());
    withServer(relay(function (string $request) use ($log): void {
        preg_match('/SESSION\.(\w+)/', $request, $name);
        file_put_contents($log, "$name[1] ", FILE_APPEND);
    }), $body);
    return trim(file_get_contents($log));
}

/** A previous store with these sessions by id. The closure runs before each read. */
function fallback(array $rows, ?Closure $onRead = null): Fallback
{
    return new class ($rows, $onRead) implements Fallback {
        public function __construct(public array $rows, private ?Closure $onRead)
        {
        }

        public function read(string $id): ?string
        {
            $this->onRead?->__invoke($id);
            return $this->rows[$id] ?? null;
        }

        public function delete(string $id): void
        {
            unset($this->rows[$id]);
        }
    };
}

/** Returns the code blocks under a heading of a page in the manual's frameworks directory. */
function printedBlocks(string $page, string $heading): array
{
    $text = file_get_contents(__DIR__ . "/../../../../../../Sources/Documentation/frameworks/$page");
    preg_match('/^##+ ' . preg_quote($heading) . '\n(.*?)(?=^##|\z)/ms', $text, $section);
    preg_match_all('/^```\w+\n(.*?)^```/ms', $section[1] ?? '', $blocks);
    return $blocks[1];
}

/** Runs PHP's server with these arguments, such as a script, until this process ends. Returns its URL. */
function serve(string ...$arguments): string
{
    $log = ($directory = getenv('APP_GATES')) . '/' . newName();
    $options = ['-q', '-doutput_buffering=0', '-ddisplay_errors=0', "-derror_log=$directory/errors.log"];
    $server = proc_open(
        [PHP_BINARY, ...$options, "-dsys_temp_dir=$directory", '-S', '127.0.0.1:0', ...$arguments],
        [1 => ['file', $log, 'a'], 2 => ['file', $log, 'a']],
        $pipes
    );
    register_shutdown_function(fn () => proc_terminate($server));
    for ($deadline = time() + 60; !preg_match('~http://[\d.]+:\d+~', file_get_contents($log), $url); usleep(20000)) {
        time() < $deadline || throw new RuntimeException('The server did not start: ' . file_get_contents($log));
    }
    return $url[0];
}

/** @return array{list<string>, string} The response's header lines and its body. */
function post(string $url, string $content, string ...$headers): array
{
    $stream = fopen($url, 'r', false, stream_context_create(['http' => [
        'method' => 'POST', 'content' => $content, 'ignore_errors' => true, 'timeout' => 120,
        'header' => ['Content-Type: text/plain', ...$headers],
    ]]));
    return [stream_get_meta_data($stream)['wrapper_data'], stream_get_contents($stream)];
}

function deviceCount(string $user): int
{
    return count(backend()->sessionsOf($user));
}

/** @return list<string> The first quoted name in each message. */
function quotedNames(ArrayObject $log): array
{
    return array_map(fn (string $message) => explode('"', $message)[1], (array) $log);
}

/** A value that the daemon refuses to store. */
function oversized(): string
{
    return str_repeat('x', 4200000);
}
