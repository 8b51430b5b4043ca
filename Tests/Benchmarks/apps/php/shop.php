<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// What the three PHP apps share. See ../README.md.

const CONFORMANCE_APPS = __DIR__ . '/../../../Integration/Conformance/apps/php';
define('IS_STOCK', getenv('APP_STORE') === 'stock');
define('ADDRESS', getenv('APP_ADDRESS'));
define('PAGE', substr(strtok($_SERVER['REQUEST_URI'], '?'), 1));
define('ARGUMENT', $_SERVER['QUERY_STRING']);

IS_STOCK || require __DIR__ . '/../../../../Sources/Drivers/php/autoload.php';

/** Converts the carts to PHP on first use, so that OPcache keeps them in memory, as the other apps do. */
function cart(): array
{
    $path = getenv('APP_CARTS') . '.php';
    if (!is_file($path)) {
        $carts = json_decode(file_get_contents(getenv('APP_CARTS')), true);
        file_put_contents($draft = $path . getmypid(), '<?php return ' . var_export($carts, true) . ';');
        rename($draft, $path);
    }
    return (require $path)[ARGUMENT];
}

function render(Closure $get, Closure $set, string|int|null $user): string
{
    if (PAGE === 'guest') {
        $set('cart', cart());
    }
    if (PAGE === 'guest' || PAGE === 'save') {
        $set('views', $get('views') + 1);
    }
    return sprintf('%d %d %s', $get('views'), count($get('cart')), $user);
}
