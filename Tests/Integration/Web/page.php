<?php
// SPDX-License-Identifier: Apache-2.0
// A page that counts its visitor's visits, under nginx and php-fpm: /own with Holdfast's driver, /redis with phpredis'.
require __DIR__ . '/../../../Sources/Drivers/php/autoload.php';

$socket = $_SERVER['WEB_SOCKET'];
ini_set('session.use_strict_mode', '1');
if (str_starts_with($_SERVER['DOCUMENT_URI'], '/own')) {
    Holdfast\PhpSessions::start(['url' => $socket, 'namespace' => '-', 'user_key' => false]);
} else {
    ini_set('session.save_handler', 'redis');
    ini_set('session.save_path', "unix://$socket?database=1&timeout=2&read_timeout=25");
    session_start();
}
if (str_ends_with($_SERVER['DOCUMENT_URI'], '/count')) {
    $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
}
$visits = $_SESSION['visits'] ?? 0;
// Before the answer: what cannot be written must not look like a page.
if (session_write_close() === false) {
    http_response_code(503);
}
echo $visits;
