<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// Apps that know nothing of Holdfast, with the manual's auto_prepend_file.

require __DIR__ . '/support.php';

/** Serves pages under the printed setup. `$buffering` is PHP's `output_buffering`. Returns the URL. */
function site(string $socket, int $buffering = 0, string $settings = ''): string
{
    mkdir($root = getenv('APP_GATES') . '/' . newName());
    [$prepend, $ini] = printedBlocks('php-sessions.md', 'Apps that you cannot change') + ['', ''];
    file_put_contents("$root/prepend.php", strtr($prepend, [
        '/opt/holdfast-php' => getenv('APP_DIRECTORY') . '/vendor/holdfast/sessions',
        "'/run/holdfast/holdfast.sock'," => "'$socket', $settings",
    ]));
    file_put_contents("$root/index.php", '<?php eval(file_get_contents("php://input"));');
    preg_match('/^php_admin_value\[(\w+)\] = /', $ini, $name) || throw new LogicException('no printed setup');
    return serve("-d$name[1]=$root/prepend.php", "-doutput_buffering=$buffering", '-t', $root);
}

/** Returns once the headers have arrived. */
function open(string $site, ?string $id, string $code, string $accept = '*/*'): object
{
    $stream = stream_socket_client(strtr($site, ['http' => 'tcp']));
    stream_set_timeout($stream, 10);
    $cookie = $id === null ? '' : "Cookie: PHPSESSID=$id\r\n";
    $length = strlen($code);
    fwrite($stream, "POST / HTTP/1.0\r\n{$cookie}Accept: $accept\r\nContent-Length: $length\r\n\r\n$code");
    $headers = (string) stream_get_line($stream, 65536, "\r\n\r\n");
    preg_match_all('/PHPSESSID=(\w+)/', $headers, $ids);
    return (object) [
        'status' => (int) substr($headers, 9, 3), 'headers' => $headers, 'id' => array_pop($ids[1]), 'body' => $stream,
    ];
}

function visit(string $site, ?string $id, string $code): object
{
    $response = open($site, $id, $code);
    $response->body = stream_get_contents($response->body);
    return $response;
}

/** @return ?array{string, ?string} The data and the user. */
function stored(string $id): ?array
{
    $reply = command('SESSION.IN', 'mail', 'SESSION.GET', $id);
    return $reply === null ? null : [$reply[0], $reply[2]];
}

function newVisitor(): string
{
    return command('SESSION.IN', 'mail', 'SESSION.CREATE', 'a|i:1;')[0];
}

/** What apps do before they start the session, and around it. */
const HABITS = [
    '%s',
    'set_exception_handler(fn () => print "saved"); %s',
    'while (@ob_end_clean()); ob_start(); set_exception_handler(fn () => print "error"); %s',
    'try { %s session_write_close(); } catch (Throwable) { header("Location: /login"); }',
    'register_shutdown_function("session_write_close"); %s',
];

runTests([
    'the app chooses the name and the lifetime, and its login is indexed' => function (): void {
        $code = 'session_name("own"); ini_set("session.gc_maxlifetime", 28800); session_start();';
        $response = visit(site(getenv('APP_URL')), null, $code . '$_SESSION["user_id"] = 7; echo session_id();');
        $reply = command('SESSION.IN', 'mail', 'SESSION.GET', $response->body);
        same(['7', 8.0], [$reply[2], round($reply[3] / 3600e3)]);
        same(true, str_contains($response->headers, "own=$response->body;"));
    },
    'a page without a session works during an outage' => function (): void {
        $response = visit(site(getenv('APP_GATES') . '/missing'), newName(), 'echo "page";');
        same([200, 'page', null], [$response->status, $response->body, $response->id]);
    },
    'a failed read or save gives 503, whatever the app does with the exception' => function (): void {
        withServer(unconfirmed('SESSION.SET'), function (string $path): void {
            foreach ([site($path), site($path, 4096), site(getenv('APP_GATES') . '/missing')] as $site) {
                foreach (HABITS as $habit) {
                    $code = sprintf($habit, 'session_start(); $_SESSION["a"] = 2; echo "saved";');
                    $response = visit($site, newVisitor(), $code);
                    same([$habit => [503, 1, 0]], [$habit => [
                        $response->status, preg_match('/^Retry-After: 1/m', $response->headers),
                        preg_match('/saved|Set-Cookie|Location/', $response->headers . $response->body),
                    ]]);
                }
            }
        });
    },
    'a rejected login gives 409, whatever the app does with the exception' => function (): void {
        $site = site(getenv('APP_URL'), 0, "'limit' => 1, 'limit_policy' => 'reject',");
        $login = sprintf('session_start(); $_SESSION["user_id"] = "%s";', newName());
        same(200, visit($site, null, $login)->status);
        foreach (HABITS as $habit) {
            same([$habit => 409], [$habit => visit($site, null, sprintf($habit, $login))->status]);
        }
    },
    'a login or a logout gets its cookie if the app flushes before the save' => function (): void {
        $site = site(getenv('APP_URL'));
        foreach (['flush();', 'ob_flush();', 'ob_end_flush();'] as $flush) {
            [$guest, $page] = [newVisitor(), "session_start(); %s echo 'page'; $flush \$_SESSION['a'] = 2;"];
            $user = visit($site, $guest, sprintf($page, '$_SESSION["user_id"] = 7;'))->id ?? $guest;
            same([null, ['a|i:2;user_id|i:7;', '7']], [stored($guest), stored($user)]);
            $next = visit($site, $user, sprintf($page, '$_SESSION = [];'))->id ?? $user;
            same([null, ['a|i:2;', null]], [stored($user), stored($next)]);
        }
    },
    'a request with the cookie of a flushed login or logout waits for the save' => function (): void {
        [$site, $other] = [site(getenv('APP_URL')), site(getenv('APP_URL'))];
        $user = fn (): string => visit($site, null, 'session_start(); $_SESSION["user_id"] = 6;')->id;
        foreach (['flush();', 'ob_flush(); flush();'] as $flush) {
            foreach ([[newVisitor(), '7'], [null, '7'], [$user(), '7'], [$user(), null]] as [$old, $name]) {
                $gate = getenv('APP_GATES') . '/' . newName();
                $page = open($site, $old, "session_start(); \$_SESSION['user_id'] = '$name'; echo 'page'; $flush
                    for (\$end = time() + 20; !file_exists('$gate') && time() < \$end;) usleep(9000);
                    usleep(200000); \$_SESSION['a'] = 2;");
                [$before, $during] = [stored($old ?? newName()), stored($page->id)];
                touch($gate);
                $parallel = visit($other, $page->id, 'session_start(); echo @"$_SESSION[user_id],$_SESSION[a]";');
                same(["$name,2", null, $name], [$parallel->body, $parallel->id, stored($page->id)[1]]);
                same([null, false], [$before, str_contains($during[0], 'user_id')]);
            }
        }
    },
    'the lock of a file store moves with a flushed login' => function (): void {
        [$site, $other] = [site($url = 'file://' . getenv('APP_GATES') . '/' . newName()), site($url)];
        $guest = visit($site, null, 'session_start(); $_SESSION["a"] = 1;')->id;
        $page = open($site, $guest, 'session_start(); $_SESSION["user_id"] = 7; flush(); usleep(500000);');
        same('7', visit($other, $page->id, 'session_start(); echo @$_SESSION["user_id"];')->body);
    },
    'a flushed login that is rejected or fails sets the status, and leaves the session unchanged' => function (): void {
        $login = sprintf('session_start(); $_SESSION["user_id"] = "%s"; echo "page"; ob_flush(); flush();', newName());
        $limited = site(getenv('APP_URL'), 0, "'limit' => 1, 'limit_policy' => 'reject',");
        same(200, visit($limited, null, $login)->status);
        withServer(unconfirmed('SESSION.REGENERATE'), function (string $path) use ($limited, $login): void {
            foreach ([409 => $limited, 503 => site($path)] as $status => $site) {
                $response = visit($site, $guest = newVisitor(), $login);
                same([$status, null, ['a|i:1;', null]], [$response->status, $response->id, stored($guest)]);
            }
        });
    },
    'the session can change again after a flush that sent nothing' => function (): void {
        $site = site(getenv('APP_URL'));
        foreach (['session_regenerate_id();' => '7', '$_SESSION["user_id"] = 8;' => '8'] as $change => $user) {
            $id = visit($site, newVisitor(), "session_start(); \$_SESSION['user_id'] = 7; ob_flush(); $change")->id;
            same(["a|i:1;user_id|i:$user;", $user], stored($id));
        }
    },
    'output while PHP decodes the session is not a logout' => function (): void {
        $site = site(getenv('APP_URL'));
        $start = 'class Loud { function __wakeup() { echo "notice"; } } ob_end_clean(); session_start();';
        $id = visit($site, null, $start . '$_SESSION = ["loud" => new Loud(), "user_id" => 7];')->id;
        same([null, '7'], [visit($site, $id, $start)->id, stored($id)[1] ?? null]);
    },
    'an app that takes its output out of the buffer gets all of it' => function (): void {
        foreach ([0, 4096] as $buffering) {
            $site = site(getenv('APP_URL'), $buffering);
            foreach (['echo ob_get_clean();', 'while (ob_get_level()) echo ob_get_clean();'] as $end) {
                $body = visit($site, null, "session_start(); echo str_repeat('a', 5000); echo 'tail'; $end")->body;
                same([$end => [5004, 'tail']], [$end => [strlen($body), substr($body, -4)]]);
            }
        }
    },
    'the app sees the output buffer that PHP would give it' => function (): void {
        $code = 'session_start(); echo " "; $level = ob_get_level(); ob_get_length() && ob_clean(); echo $level;';
        same('1', visit(site(getenv('APP_URL'), 4096), null, $code)->body);
    },
    'each event of a stream is sent when the app flushes it' => function (): void {
        $cases = [[0, 'flush();', 'text/event-stream']];
        foreach (['text/event-stream', '*/*'] as $accept) {
            array_push($cases, [0, '@ob_flush(); flush();', $accept], [4096, 'ob_flush(); flush();', $accept]);
        }
        foreach ($cases as [$buffering, $flush, $accept]) {
            $site = site(getenv('APP_URL'), $buffering);
            foreach (['', 'session_write_close();'] as $close) {
                $gate = getenv('APP_GATES') . '/' . newName();
                $response = open($site, newVisitor(), "session_start(); $close
                    header('Content-Type: text/event-stream');
                    foreach ([1, 2] as \$number) {
                        echo \"data: \$number\\n\"; $flush
                        for (\$end = time() + 20; !file_exists('$gate' . \$number) && time() < \$end;) usleep(9000);
                    }", $accept);
                foreach ([1, 2] as $number) {
                    same([$flush => "data: $number\n"], [$flush => fgets($response->body)]);
                    touch($gate . $number);
                }
            }
        }
    },
    'a large download does not fill the memory' => function (): void {
        $code = 'ini_set("memory_limit", "8M"); session_start();'
            . 'for ($i = 0; $i < 16000; $i++) echo str_repeat("x", 1000);';
        same(16000000, strlen(visit(site(getenv('APP_URL')), null, $code)->body));
    },
    "values that PHP's own handler accepts are read back, without an error for the app's handler" => function (): void {
        $site = site(getenv('APP_URL'));
        $prelude = 'class Old implements Serializable { public $held;
                function serialize() { return serialize($this->held); }
                function unserialize($data) { $this->held = unserialize($data); } }
            enum Suit: string { case Hearts = "h"; }
            set_error_handler(fn ($level, $text) => print $text); session_start();';
        $values = '$old = new Old(); $old->held = $shared = new stdClass(); $list = new SplObjectStorage();
            $list[$shared] = 1; $cycle = new stdClass(); $cycle->self = $cycle;
            $_SESSION = ["old" => $old, "shared" => $shared, "list" => $list, "cycle" => $cycle, "again" => $cycle,
                " a b " => [Suit::Hearts, Suit::Hearts, NAN, 1e100, "\0\xff", new DateTime(), new DateInterval("P1D")],
                "user_id" => 7, "large" => random_bytes(300000)];';
        $digest = 'echo md5(serialize($_SESSION));';
        $written = visit($site, null, $prelude . $values . $digest);
        same([200, $written->body], [$written->status, visit($site, $written->id, $prelude . $digest)->body]);
        same('7', stored($written->id)[1]);
    },
]);
