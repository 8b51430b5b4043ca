<?php

// SPDX-License-Identifier: Apache-2.0
// One visitor's pages. Arguments: `holdfast` or `phpredis`, the store's address, and 1 to lock the session. Prints
// each page's seconds as JSON.

declare(strict_types=1);

require __DIR__ . '/../../../Sources/Drivers/php/autoload.php';

[, $store, $address, $locks] = $argv;
$sessions = null;
if ($store === 'holdfast') {
    $settings = ['url' => $address, 'namespace' => 'shop', 'user_key' => 'user_id', 'lock' => (bool) $locks];
    $sessions = new Holdfast\PhpSessions($settings);
} else {
    ini_set('session.save_handler', 'redis');
    ini_set('session.save_path', "tcp://$address?persistent=1");
    ini_set('redis.session.locking_enabled', $locks);
    ini_set('redis.pconnect.echo_check_liveness', '0');
}

[$seconds, $items] = [[], 0];
foreach (['first', 'login', 'read', 'save'] as $page) {
    $began = hrtime(true);
    session_start();
    if (($_SESSION['items'] ?? 0) !== $items) {
        throw new RuntimeException("the session was lost before the page \"$page\"");
    }
    if ($page === 'login') {
        $sessions === null ? session_regenerate_id(true) : $sessions->login(bin2hex(random_bytes(4)));
    }
    if ($page !== 'read') {
        $_SESSION = ['items' => ++$items, 'profile' => str_repeat('p', 300)] + $_SESSION;
    }
    session_write_close();
    $seconds[$page] = (hrtime(true) - $began) / 1e9;
}
echo json_encode($seconds);
