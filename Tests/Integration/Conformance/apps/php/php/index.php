<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Exception\SessionLimitException;
use Holdfast\PhpSessions;

require __DIR__ . '/../common.php';

if ($_SERVER['REQUEST_URI'] === '/ready') {
    return;
}
if (getenv('APP_LEGACY')) {
    $sessions = null;
    ini_set('session.save_handler', 'redis');
    session_start(['save_path' => 'unix://' . getenv('APP_URL') . '?database=2']);
} else {
    [$own, $options] = match (strtok($_SERVER['REQUEST_URI'], '?')) {
        '/unlocked' => [['lock' => false], ['read_and_close' => true]],
        '/patient' => [['lock_wait' => 20], []],
        default => [[], []],
    };
    $own += ['user_key' => 'user_id', 'migrate_database' => 2];
    $sessions = PhpSessions::start($own + holdfastSettings(), $options);
}

try {
    $respond = runSteps($_GET['steps'], [
        'get' => fn (string $key) => $_SESSION[$key] ?? null,
        'set' => fn (string $key, mixed $value) => $_SESSION[$key] = $value,
        'delete' => function (string $key): void {
            unset($_SESSION[$key]);
        },
        'user' => fn () => $_SESSION['user_id'] ?? null,
        'login' => fn (string $user) => $sessions === null ? $_SESSION['user_id'] = $user : $sessions->login($user),
        'logout' => fn () => $sessions->logout(),
        'rotate' => fn () => session_regenerate_id(),
        'clear' => fn () => session_unset(),
        'release' => fn () => session_write_close(),
        'stream' => fn () => session_write_close(),
    ], $sessions);
    $respond();
} catch (SessionLimitException) {
    http_response_code(409);
}
