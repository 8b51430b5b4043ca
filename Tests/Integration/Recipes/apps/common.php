<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

define('VARIANT', getenv('APP_VARIANT'));
define('RECIPE', getenv('APP_RECIPE'));

if (VARIANT === 'native') {
    require_once RECIPE . '/../vendor/autoload.php';
}

function block(int $number): string
{
    return file_get_contents(RECIPE . "/block$number");
}

function withAdditions(array $cart): array
{
    $items = json_decode($_GET['steps']);
    usleep(20000 * count($items));
    return [...$cart, ...$items];
}
