<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

require __DIR__ . '/common.php';

if ($_SERVER['REQUEST_URI'] === '/ready') {
    return;
}
eval(match (VARIANT) {
    'phpredis' => block(3),
    'without-header-remove' => preg_replace('/header_remove.*/', '', block(3)),
    'native' => block(2),
});
$cart = $_SESSION['cart'] = withAdditions($_SESSION['cart'] ?? []);
session_write_close();
echo json_encode($cart);
