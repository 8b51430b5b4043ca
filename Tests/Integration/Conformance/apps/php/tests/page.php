<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// The page that NativeTest.php requests. It runs the PHP code in the request's body.

require __DIR__ . '/support.php';

if (isset($_GET['bare'])) {
    // The code starts the session itself.
    $settings = REQUIRED + ['url' => getenv('APP_URL')];
} elseif (isset($_GET['unbuffered'])) {
    $sessions = new Holdfast\PhpSessions(REQUIRED + ['url' => getenv('APP_URL')]);
    session_start();
} else {
    $sessions = Holdfast\PhpSessions::start(REQUIRED + [
        'url' => getenv('APP_URL'),
        'guest_ids' => isset($_COOKIE['guest']) ? [$_COOKIE['guest']] : null,
        'remember_cookies' => ['remember'],
        'on_revoke' => fn (string $user) => print(count(command('SESSION.LIST', $user)[1])),
    ] + (isset($_COOKIE['limit']) ? ['limit' => 1, 'limit_policy' => 'reject'] : []));
}
eval(file_get_contents('php://input'));
