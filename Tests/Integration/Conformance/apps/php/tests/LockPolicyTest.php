<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Settings;
use Illuminate\Routing\Events\RouteMatched;

require __DIR__ . '/laravel.php';

runTests([
    'lock_wait is a number of seconds' => function (): void {
        $parse = fn (mixed $value) => (new Settings(['lock_wait' => $value]))->lockWait;
        same([0.0, 0.5, null], array_map($parse, ['0', 0.5, '']));
        foreach ([-1, 3601, 'soon', true] as $value) {
            thrown(InvalidArgumentException::class, fn () => $parse($value));
        }
    },
    'without the lock, an overwritten change is logged' => function (): void {
        // The driver logs this once a day for each site.
        $_SERVER['DOCUMENT_ROOT'] = newName();
        [$log, $id] = [new ArrayObject(), command('SESSION.CREATE', 'a|i:1;')[0]];
        foreach ([false, true] as $isConcurrent) {
            ($session = newSession(['lock' => false, 'logger' => [$log, 'append']]))->load($id);
            $isConcurrent && command('SESSION.SET', $id, 'a|i:3;');
            $session->save($id, $isConcurrent ? 'a|i:4;' : 'a|i:2;');
            same((int) $isConcurrent, count(preg_grep('/conflict/', (array) $log)));
        }
    },
    "the wait time of Laravel's block() overrides lock_wait" => function (): void {
        $block = fn ($app) => $app['events']->listen(RouteMatched::class, fn ($event) => $event->route->block(10, 0));
        $worker = worker(['cache.default' => 'array', 'cache.stores.array.driver' => 'array'], $block);
        $id = logIn($worker, newName());
        command('SESSION.LOCK', $id, 'TTL', '600000');
        $response = $worker($id, fn () => null);
        same([503, null], [$response->status, $response->id]);
    },
]);
