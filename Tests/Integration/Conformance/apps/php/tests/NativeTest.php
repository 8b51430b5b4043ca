<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

require __DIR__ . '/support.php';

define('URL', serve(__DIR__ . '/page.php'));

/** Runs code in a page. Returns its status, its body, its last session cookie or null, and all its cookie headers. */
function page(?string $id, string $code, bool $isUnbuffered = false): object
{
    $headers = $id === null ? [] : ["Cookie: PHPSESSID=$id"];
    [$lines, $body] = post(URL . ($isUnbuffered ? '/?unbuffered' : '/'), $code, ...$headers);
    $cookies = implode("\n", preg_grep('/^Set-Cookie:/', $lines));
    preg_match_all('/PHPSESSID=(\w+)/', $cookies, $ids);
    $status = (int) substr($lines[0], 9, 3);
    return (object) ['status' => $status, 'body' => $body, 'id' => array_pop($ids[1]), 'cookies' => $cookies];
}

/** Runs code that sets up the driver with `$settings`, and returns the response's header lines and body. */
function bare(string $code, string ...$headers): string
{
    [$lines, $body] = post(URL . '/?bare', "use Holdfast\\PhpSessions; $code", ...$headers);
    return implode("\n", $lines) . "\n\n$body";
}

/** Returns the first group of the pattern's last match in a line of the response. */
function found(string $pattern, string $response): ?string
{
    preg_match_all("~$pattern~m", $response, $matches);
    return array_pop($matches[1]);
}

function loggedIn(string $user): string
{
    return page(null, "\$sessions->login('$user');")->id;
}

runTests([
    'session_start() sends no cookie for an empty session' => function (): void {
        $response = page(newName(), 'setcookie("other", "1");', true);
        same([null, 'Set-Cookie: other=1'], [$response->id, $response->cookies]);
    },
    'an empty session keeps a cookie that output has already sent' => function (): void {
        $id = page(null, 'echo "page";', true)->id;
        same(null, page($id, 'echo "page";', true)->id);
        same(true, command('SESSION.GET', $id)[3] <= 600000);
        same(null, page($id, 'echo "page"; $_SESSION["a"] = 1;', true)->id);
        [$data, , , $ttl] = command('SESSION.GET', $id);
        same(['a|i:1;', true], [$data, $ttl > 600000]);
    },
    'session_start() does not adopt a planted id' => function (): void {
        page($id = newName(), '$_SESSION["a"] = 1;', true);
        same(null, command('SESSION.GET', $id));
    },
    'a rotation does not undo a logout everywhere' => function (): void {
        foreach ([true, false] as $isUnbuffered) {
            foreach (['true', 'false'] as $deletes) {
                $user = newName();
                $steps = ["session_regenerate_id($deletes);", "command('SESSION.LOGOUTALL', '$user');"];
                foreach ([$steps, array_reverse($steps)] as $order) {
                    $response = page(loggedIn($user), implode($order) . '$_SESSION["a"] = 1;', $isUnbuffered);
                    same([200, null, []], [$response->status, $response->id, command('SESSION.LIST', $user)[1]]);
                }
            }
        }
    },
    'an unhandled exception stores all changes' => function (): void {
        foreach ([null, loggedIn(newName())] as $id) {
            $response = page($id, '$_SESSION["a"] = 1; throw new Exception();');
            same([500, '1'], [$response->status, page($response->id ?? $id, 'echo $_SESSION["a"] ?? "";')->body]);
        }
    },
    'a failed write fails the request and carries the new id' => function (): void {
        foreach ([true, false] as $isUnbuffered) {
            $old = loggedIn($user = newName());
            $response = page($old, 'session_regenerate_id(); $_SESSION["a"] = oversized();', $isUnbuffered);
            same([500, $user], [$response->status, page($response->id, 'echo $_SESSION["user_id"];')->body]);
        }
        $response = page(null, 'echo "saved"; $_SESSION["a"] = oversized();');
        same([500, false, null], [$response->status, $response->body === 'saved', $response->id]);
    },
    'session_start() leaves unreadable data unchanged' => function (): void {
        $id = command('SESSION.CREATE', 'a|broken')[0];
        same(['a|i:1;', 'a|broken'], [
            command('SESSION.GET', page($id, '$_SESSION["a"] = 1;', true)->id)[0], command('SESSION.GET', $id)[0],
        ]);
    },
    'logoutOthers() spares a session that has just been rotated' => function (): void {
        [$id, $other] = [loggedIn($user = newName()), loggedIn($user)];
        $response = page($id, 'session_regenerate_id(); $sessions->logoutOthers();', true);
        same([$user, null], [command('SESSION.GET', $response->id)[2], command('SESSION.GET', $other)]);
    },
    'setting the user key is a login' => function (): void {
        [$old, $user] = [page(null, '$_SESSION["a"] = 1;')->id, newName()];
        $restart = 'session_write_close(); session_start(); $_SESSION["a"]++;';
        $id = page($old, "\$_SESSION['user_id'] = '$user'; $restart")->id;
        [$data, , $owner] = command('SESSION.GET', $id);
        same([null, $user, true], [command('SESSION.GET', $old), $owner, str_starts_with($data, 'a|i:2;')]);
    },
    'guests with an equal marker are not one user' => function (): void {
        foreach (['0', '"0"', '-1', '""', 'false', 'null'] as $marker) {
            $code = "\$_SESSION = ['user_id' => $marker, 'cart' => 'book'];";
            foreach (['none', 'none', loggedIn($user = newName())] as $cookie) {
                $id = page("$cookie; limit=1", $code)->id;
                same(['book', null], [page($id, 'echo $_SESSION["cart"];')->body, command('SESSION.GET', $id)[2]]);
            }
            same([], command('SESSION.LIST', $user)[1]);
        }
    },
    'guest_ids replaces the default markers' => function (): void {
        foreach ([['0', '0'], ['-1', '-1'], ['"nobody"', null], ['""', null]] as [$value, $user]) {
            $id = page('none; guest=nobody', "\$_SESSION['user_id'] = $value;")->id;
            same($user, command('SESSION.GET', $id)[2]);
            command('SESSION.DESTROY', $id);
        }
    },
    'a logout after a rotation does not leave the browser with its superseded id' => function (): void {
        foreach (['session_destroy();', '$_SESSION = [];', 'session_destroy(); session_start();'] as $logout) {
            same('deleted', page(loggedIn(newName()), "session_regenerate_id(true); $logout")->id);
        }
        $login = '$_SESSION["user_id"] = newName(); session_write_close(); session_start();';
        foreach (['session_regenerate_id(true);', $login] as $move) {
            $id = page(loggedIn(newName()), $move . 'session_destroy(); session_start(); $_SESSION["a"] = 1;')->id;
            same('a|i:1;', command('SESSION.GET', $id)[0]);
        }
    },
    'a session can be reopened after a rotation' => function (): void {
        $code = 'session_regenerate_id(true); $_SESSION["a"] = 1; session_write_close(); session_start();';
        foreach ([true, false] as $isUnbuffered) {
            foreach ([null, loggedIn(newName())] as $id) {
                same('1', page($id, $code . 'echo $_SESSION["a"] ?? "lost";', $isUnbuffered)->body);
            }
        }
    },
    'login(0) names a real user' => function (): void {
        $id = page(page(null, '$_SESSION["user_id"] = 0;')->id, '$sessions->login(0);')->id;
        $id = page($id, 'session_regenerate_id(); $_SESSION["a"] = 1;')->id;
        same('0', command('SESSION.GET', $id)[2]);
        page($id, 'unset($_SESSION["user_id"]);');
        same(null, command('SESSION.GET', $id));
    },
    'sessions say whether the app has remember-me cookies' => function (): void {
        $cases = ['[]' => null, '["remember_cookies" => ["r"]]' => true, '["on_revoke" => "strlen"]' => true];
        foreach ($cases as $own => $flag) {
            $user = newName();
            bare("PhpSessions::start($own + \$settings)->login('$user'); session_regenerate_id();");
            same($flag, json_decode(backend()->sessionsOf($user)[0]['meta'])->remember_me ?? null);
        }
    },
    'a login after output stores no identity under the old id' => function (): void {
        $id = page(null, '$_SESSION["a"] = 1;')->id;
        page($id, 'ob_end_flush(); echo "page"; $_SESSION["user_id"] = 7;');
        same('a|i:1;', command('SESSION.GET', $id)[0]);
    },
    'logout deletes the session cookie and the remember-me cookie' => function (): void {
        $response = page(loggedIn(newName()), '$sessions->logout();');
        same(['deleted', true], [$response->id, str_contains($response->cookies, 'remember=deleted')]);
    },
    'the revocation hook runs before the sessions are revoked' => function (): void {
        loggedIn($user = newName());
        same('11', page(null, "echo \$sessions->logoutEverywhere('$user');")->body);
    },
    'the cookie follows the lifetime of its session' => function (): void {
        $response = page(null, '$_SESSION["a"] = 1; $sessions->expireAfter(1000000);');
        foreach ([$response, page($response->id, 'session_regenerate_id();')] as $each) {
            same(1, preg_match_all('/Max-Age=(1000000|99\d{4})\b/', $each->cookies));
        }
    },
    'an aborted session is unchanged and unlocked' => function (): void {
        $id = page(null, '$_SESSION["a"] = 1;')->id;
        same('false', page($id, '$_SESSION["a"] = 2; session_abort(); var_export(isLocked(session_id()));')->body);
        same('a|i:1;', command('SESSION.GET', $id)[0]);
    },
    'a superseded id can start over' => function (): void {
        $ways = ['session_regenerate_id(true);', 'session_destroy(); session_start();'];
        foreach ([true, false] as $isUnbuffered) {
            foreach ([...$ways, '$_SESSION["b"] = 1; session_regenerate_id(); unset($_SESSION["b"]);'] as $code) {
                command('SESSION.REGENERATE', $old = loggedIn(newName()), 'GRACE', 0);
                [$data, , $user] = command('SESSION.GET', page($old, $code . '$_SESSION["a"] = 1;', $isUnbuffered)->id);
                same(['a|i:1;', null], [$data, $user]);
            }
        }
    },
    'logout revokes a session that was already closed' => function (): void {
        foreach (['', 'ob_end_flush(); echo "page";'] as $output) {
            page($id = loggedIn(newName()), "session_write_close(); $output \$sessions->logout();");
            same(null, command('SESSION.GET', $id));
        }
    },
    'a reused handler does not send the previous id after a failed read' => function (): void {
        $code = 'session_write_close(); header_remove("Set-Cookie"); session_id(newName());'
            . '$backend = (fn () => $this->backend)->call($sessions);'
            . '$connection = (fn () => $this->connection)->call($backend);'
            . '(fn () => [$this->socket = null, $this->address->target .= ".missing"])->call($connection);'
            . 'try { session_start(); } catch (Exception) { echo "failed"; }';
        $response = page(loggedIn(newName()), $code, true);
        same(['failed', null], [$response->body, $response->id]);
    },
    'a reused handler does not lead a later request from the old id to the login' => function (): void {
        $old = page(null, '$_SESSION["a"] = 1;')->id;
        $later = "\$_SERVER['REQUEST_TIME_FLOAT']++; session_id('$old'); session_start(); echo count(\$_SESSION);";
        same('0', page($old, "\$_SESSION['user_id'] = newName(); session_write_close(); $later")->body);
    },
    'a planted id is refused if the app turns strict mode off' => function (): void {
        $id = newName();
        $start = "session_write_close(); session_id('$id'); session_start(['use_strict_mode' => 0]);";
        same([500, null], [page(null, "$start \$_SESSION['user_id'] = 7;")->status, command('SESSION.GET', $id)]);
    },
    'a user id may be an object' => function (): void {
        [$old, $user] = [page(null, '$_SESSION["a"] = 1;')->id, newName()];
        $id = page($old, "\$_SESSION['user_id'] = new UserId('$user');")->id;
        same([null, $user], [command('SESSION.GET', $old), command('SESSION.GET', $id)[2]]);
        same([null, $user], [page($id, '$_SESSION["a"] = 2;')->id, command('SESSION.GET', $id)[2]]);
        page($id, 'unset($_SESSION["user_id"]);');
        same(null, command('SESSION.GET', $id));
    },
    'any login name can fail' => function (): void {
        $names = '["", "*", newName() . str_repeat("\xff", 1000)]';
        same('001', page(null, "foreach ($names as \$name) { echo \$sessions->countFailedLogin(\$name); }")->body);
    },
    'a failed request stores all of its changes or none' => function (): void {
        foreach (['true' => 'cart,user_id,pending', 'oversized()' => 'cart'] as $mark => $expected) {
            $code = "\$sessions->login(newName()); \$_SESSION['pending'] = $mark; throw new Exception();";
            $response = page(page(null, '$_SESSION["cart"] = 7;')->id, $code);
            $keys = page($response->id, 'echo implode(",", array_keys($_SESSION));')->body;
            same([500, $expected], [$response->status, $keys]);
        }
    },
    'a rejected login gives 409' => function (): void {
        loggedIn($user = newName());
        foreach (["\$sessions->login('$user');", "\$_SESSION['user_id'] = '$user';"] as $code) {
            same(409, page('none; limit=1', $code)->status);
        }
    },
    'a browser that missed its login gets a new session after ten seconds' => function (): void {
        page($old = page(null, '$_SESSION["cart"] = 7;')->id, '$sessions->login(newName());');
        ageSupersededId($old);
        same('{"state":2}', page(page($old, '$_SESSION["state"] = 2;')->id, 'echo json_encode($_SESSION);')->body);
    },
    'a lock is renewed, also by a worker' => function (): void {
        $code = 'require $argv[1]; session_id($argv[2]);'
            . 'Holdfast\PhpSessions::start(REQUIRED + ["url" => $argv[3]]);';
        $command = [PHP_BINARY, '-r', $code, __DIR__ . '/support.php', loggedIn(newName())];
        $run = fn (string $path) => exec(implode(' ', array_map('escapeshellarg', [...$command, $path])));
        same([true], renewalsOf($run));
    },
    'a fallback keeps the cookie, also if it fails' => function (): void {
        $start = fn (string $id, string $hook) => page(null, "session_abort(); header_remove(); session_id('$id');"
            . "\$store = fallback(['$id' => 'a|i:1;'], $hook);"
            . 'Holdfast\PhpSessions::start(REQUIRED + ["url" => getenv("APP_URL"),'
            . '"fallback" => $store, "since" => time()]);'
            . 'echo $_SESSION["a"];');
        $response = $start($id = newName(), 'fn () => throw new Exception(header("Set-Cookie: asked=1") ?? "")');
        same([500, 'Set-Cookie: asked=1'], [$response->status, $response->cookies]);
        $response = $start($id, 'null');
        same(['1', $id], [$response->body, $response->id ?? $id]);
    },
    'a page sends only the commands that it needs' => function (): void {
        $pages = [
            '' => 'LOCK UNLOCK',
            '$_SESSION["a"]++;' => 'LOCK SET',
            '$sessions->login(newName());' => 'LOCK REGENERATE SET',
        ];
        foreach ($pages as $code => $expected) {
            $cookie = 'Cookie: PHPSESSID=' . page(null, '$_SESSION["a"] = 1;')->id;
            same($expected, commandsOf(fn (string $path)
                => bare("\$sessions = PhpSessions::start(['url' => '$path'] + \$settings); $code", $cookie)));
        }
    },
    'an id is no longer than those of PHP' => fn () => same(32, strlen(loggedIn(newName()))),
    'an exception of the app is not an outage' => function (): void {
        same(500, page(null, 'throw new RedisException("NOMASTER");')->status);
    },
    'the cookie has safe attributes unless the app chose others' => function (): void {
        [$start, $https] = ['PhpSessions::start($settings', 'X-Forwarded-Proto: HTTPS, http'];
        $cases = [
            ["$start);", 'X-Forwarded-Proto: http', '; HttpOnly; SameSite=Lax'],
            ["$start);", $https, '; secure; HttpOnly; SameSite=Lax'],
            ["\$_SERVER['HTTPS'] = 'on'; $start);", 'Accept: */*', '; secure; HttpOnly; SameSite=Lax'],
            ["$start, ['cookie_secure' => 0, 'cookie_httponly' => 0]);", $https, '; SameSite=Lax'],
            ["ini_set('session.cookie_samesite', 'Strict'); $start);", $https, '; secure; HttpOnly; SameSite=Strict'],
            ["$start + ['cookie_defaults' => false]);", $https, ''],
        ];
        foreach ($cases as [$code, $header, $attributes]) {
            same([$code, $attributes], [$code, found('path=/(.*)', bare("$code \$_SESSION['a'] = 1;", $header))]);
        }
    },
    'a public page is private while it has a session cookie' => function (): void {
        $public = 'header("Cache-Control: public, max-age=5, s-maxage=60"); echo "page";';
        foreach (['PhpSessions::start($settings);', 'new PhpSessions($settings); session_start();'] as $start) {
            foreach (['', 'session_write_close();', 'session_write_close(); while (@ob_end_clean());'] as $close) {
                $response = bare($code = "$start \$_SESSION['a'] = 1; $close $public");
                same('max-age=5, private', found('^Cache-Control: (.*)', $response));
                $response = bare($code, 'Cookie: ' . found('(PHPSESSID=\w+)', $response));
                same('public, max-age=5, s-maxage=60', found('^Cache-Control: (.*)', $response));
            }
        }
    },
    'a redirect without a body is private too' => function (): void {
        $code = 'new PhpSessions($settings); session_start(); $_SESSION["a"] = 1; session_write_close();';
        $response = bare($code . 'header("Cache-Control: public"); http_response_code(303);');
        same('private', found('^Cache-Control: (.*)', $response));
    },
    "start() keeps the app's header callback" => function (): void {
        $code = 'header_register_callback(fn () => header("Own: 1")); PhpSessions::start($settings); echo "page";';
        same('1', found('^Own: (.*)', bare("$code \$_SESSION['a'] = 1;")));
    },
    "the driver's error page is not cacheable" => function (): void {
        $response = bare('PhpSessions::start(["url" => getenv("APP_GATES") . "/missing"] + $settings);'
            . 'header("Cache-Control: public, s-maxage=60"); $_SESSION["a"] = 1;');
        same(['503', 'no-store'], [found('^HTTP\S+ (\d+)', $response), found('^Cache-Control: (.*)', $response)]);
    },
    "the app's lifetimes apply, also if it sets them after the driver's setup" => function (): void {
        [$setUp, $long] = ['new PhpSessions($settings);', 'session_set_cookie_params(399 * 86400);'];
        $cases = [
            "$setUp session_start();" => [2.0, 30.0],
            "$setUp ini_set('session.gc_maxlifetime', 8 * 3600); session_start();" => [8.0, 30.0],
            "$setUp $long session_start();" => [399.0 * 24, 399.0],
            "$long PhpSessions::start(\$settings, ['gc_maxlifetime' => 3600]);" => [1.0, 399.0],
            "$long PhpSessions::start(\$settings + ['absolute' => 86400]);" => [24.0, 1.0],
            'PhpSessions::start($settings)->expireAfter(399 * 86400);' => [399.0 * 24, 399.0],
        ];
        foreach ($cases as $code => $expected) {
            $id = found('PHPSESSID=(\w+)', bare("$code \$_SESSION['user_id'] = '" . ($user = newName()) . "';"));
            same([$code => $expected], [$code => timeLeft($id)]);
            same([1, null], [command('SESSION.LOGOUTALL', $user)[0], command('SESSION.GET', $id)]);
        }
    },
    'a longer lifetime or a renewed cookie moves the default deadline' => function (): void {
        page($id = loggedIn(newName()), '$sessions->expireAfter(399 * 86400);');
        same([399.0 * 24, 400.0], timeLeft($id));
        foreach (['' => [1.0, 0.0], 'setcookie(session_name(), session_id());' => [2.0, 30.0]] as $code => $expected) {
            command('SESSION.TOUCH', $id = loggedIn(newName()), 'ABSOLUTE', 3600);
            page($id, $code);
            same($expected, timeLeft($id));
        }
    },
    'the app must say how it logs in' => function (): void {
        $start = fn () => new Holdfast\PhpSessions(['url' => 'memory://', 'namespace' => 'shop']);
        same(1, preg_match('/"user_key".*\$_SESSION.*false/', thrown(InvalidArgumentException::class, $start)));
    },
    'without start(), an assignment to the user key is a login too' => function (): void {
        [$old, $user] = [page(null, '$_SESSION["a"] = 1;')->id, newName()];
        $code = "new PhpSessions(['user_key' => 'u'] + \$settings); session_start(); \$_SESSION['u'] = '$user';";
        $id = found('PHPSESSID=(\w+)', bare($code, "Cookie: PHPSESSID=$old"));
        same([null, $user], [command('SESSION.GET', $old), command('SESSION.GET', $id)[2]]);
    },
    'with user_key false, only login() logs in, and clearing the session logs out' => function (): void {
        $visit = fn (string $id, string $code): string => found('PHPSESSID=(\w+)', bare(
            "\$sessions = PhpSessions::start(['user_key' => false] + \$settings); $code",
            "Cookie: PHPSESSID=$id"
        )) ?? $id;
        [$old, $user] = [$visit('none', '$_SESSION["user_id"] = 7;'), newName()];
        same(null, command('SESSION.GET', $old)[2]);
        $id = $visit($old, "\$sessions->login('$user'); \$_SESSION = ['account' => 1];");
        $id = $visit($id, 'session_regenerate_id();');
        [$data, , $owner] = command('SESSION.GET', $id);
        same([null, 'account|i:1;', $user], [command('SESSION.GET', $old), $data, $owner]);
        $visit($id, '$_SESSION = [];');
        same(null, command('SESSION.GET', $id));
    },
    'a write at the end of the script is stored, or fails the request' => function (): void {
        $starts = [
            'PhpSessions::start($settings);', 'PhpSessions::start($settings); ob_end_flush();',
            'PhpSessions::start($settings); register_shutdown_function(fn () => exit);',
            'new PhpSessions($settings); session_start();',
        ];
        $destructor = '$cart = new class { function __destruct() { $_SESSION["a"] = %s; } };';
        // PHP destroys an object with several references after all the others.
        foreach ($starts as $start) {
            foreach ([$destructor, "$destructor \$alias = \$cart;"] as $code) {
                $id = found('PHPSESSID=(\w+)', bare($start . sprintf($code, 1)));
                same([$start => 'a|i:1;'], [$start => $id === null ? null : command('SESSION.GET', $id)[0]]);
                same('500', found('^HTTP\S+ (\d+)', bare($start . sprintf($code, 'oversized()'))));
            }
        }
        $id = page(null, 'ob_start(fn (string $output) => $_SESSION["a"] = $output); echo "page";')->id;
        same('a|s:4:"page";', command('SESSION.GET', $id)[0]);
    },
    'a fatal error saves and unlocks the session' => function (): void {
        $errors = ['trigger_error("fatal", E_USER_ERROR);', 'ini_set("memory_limit", "8M"); str_repeat("x", 1 << 24);'];
        foreach ($errors as $error) {
            same(500, page($id = page(null, '$_SESSION["a"] = 1;')->id, "\$_SESSION['a'] = 2; $error")->status);
            same(['a|i:2;', false], [command('SESSION.GET', $id)[0], isLocked($id)]);
        }
    },
    'a save that no replica confirms replaces the page with 503 and keeps the cookie' => function (): void {
        $id = loggedIn(newName());
        withServer(unconfirmed('SESSION.SET'), function (string $path) use ($id): void {
            $code = "PhpSessions::start(['url' => '$path'] + \$settings); \$_SESSION['a'] = 1; echo 'saved';";
            $response = bare($code, "Cookie: PHPSESSID=$id");
            same(['503', '1'], [found('^HTTP\S+ (\d+)', $response), found('^Retry-After: (.*)', $response)]);
            same(null, found('(saved|Set-Cookie)', $response));
        });
    },
    'a cookie that the driver sends is partitioned like that of PHP' => function (): void {
        // PHP has had this setting since 8.5.
        $expected = ini_get('session.cookie_partitioned') === false ? null : 'Partitioned';
        $start = 'ini_set("session.cookie_partitioned", "1");'
            . '$sessions = PhpSessions::start($settings, ["cookie_secure" => 1]);';
        foreach (['$_SESSION["user_id"] = newName();', '$sessions->logout();'] as $code) {
            $response = bare($start . $code, 'Cookie: PHPSESSID=' . loggedIn(newName()));
            same($expected, found('^Set-Cookie: .*(Partitioned)', $response));
        }
    },
]);
