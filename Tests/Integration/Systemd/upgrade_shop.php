<?php

// SPDX-License-Identifier: Apache-2.0
// The upgrade test's PHP app, which runs unchanged on the driver of 1.3.0 and on the current one.

declare(strict_types=1);

require getenv('SHOP_DRIVER') . '/autoload.php';

Holdfast\PhpSessions::start(['url' => '/run/holdfast/holdfast.sock', ...json_decode(getenv('SHOP_SETTINGS'), true)]);
if (preg_match('~^/login/(\w+)~', $_SERVER['REQUEST_URI'], $match)) {
    $_SESSION['user_id'] = $match[1];
}
$_SESSION['cart'] = [...$_SESSION['cart'] ?? [], ...json_decode($_GET['steps'])];
session_write_close();
echo json_encode(['user' => $_SESSION['user_id'] ?? null, 'cart' => $_SESSION['cart']]);
