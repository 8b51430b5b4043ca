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
    // The rest of the block lists the helpers, such as logout().
    'native' => explode("\n\n", block(1))[0],
});
$cart = $_SESSION['cart'] = withAdditions($_SESSION['cart'] ?? []);
session_write_close();
echo json_encode($cart);
