<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

require __DIR__ . '/shop.php';

if (IS_STOCK) {
    ini_set('session.save_handler', 'redis');
    ini_set('redis.session.locking_enabled', '1');
    session_start(['save_path' => 'tcp://' . ADDRESS . '?persistent=1']);
    if (PAGE === 'login') {
        session_regenerate_id(true);
        $_SESSION['user'] = ARGUMENT;
    }
} else {
    $sessions = Holdfast\PhpSessions::start(['url' => ADDRESS, 'namespace' => 'php', 'user_key' => 'user']);
    if (PAGE === 'login') {
        $sessions->login(ARGUMENT);
    }
}
echo render(
    fn (string $key) => $_SESSION[$key] ?? null,
    fn (string $key, mixed $value) => $_SESSION[$key] = $value,
    $_SESSION['user'] ?? null
);
