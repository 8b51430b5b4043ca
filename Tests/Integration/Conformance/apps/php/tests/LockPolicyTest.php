<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Exception\SessionBusyException;
use Holdfast\Settings;
use Illuminate\Routing\Events\RouteMatched;

require __DIR__ . '/laravel.php';

// Laravel's helpers, such as env(), load with the app.
worker();

runTests([
    'lock_wait is a number of seconds' => function (): void {
        $parse = fn (mixed $value) => (new Settings(['lock_wait' => $value]))->lockWait;
        same([0.0, 0.5, 5.0], array_map($parse, ['0', 0.5, '']));
        foreach ([-1, 3601, 'soon', true] as $value) {
            thrown(InvalidArgumentException::class, fn () => $parse($value));
        }
    },
    'lock_paths is a list of paths, and last_write_wins a list of keys' => function (): void {
        $settings = new Settings(['lock_paths' => ['/cart', '/'], 'last_write_wins' => ['theme']]);
        same([['/cart', '/'], ['theme']], [$settings->lockPaths, $settings->lastWriteWins]);
        $invalid = [
            'lock_paths' => ['/cart', ['cart'], [''], ['/cart', 7], true],
            'last_write_wins' => ['theme', [['theme']], [null], true],
        ];
        foreach ($invalid as $name => $values) {
            foreach ($values as $value) {
                $message = thrown(InvalidArgumentException::class, fn () => new Settings([$name => $value]));
                same(true, str_contains($message, "\"$name\" must be a list"));
            }
        }
    },
    'an empty HOLDFAST_LOCK leaves the setting unset' => function (): void {
        try {
            foreach (['' => null, 'false' => false, 'true' => true] as $text => $expected) {
                $_SERVER['HOLDFAST_LOCK'] = $text;
                $config = require getenv('APP_DIRECTORY') . '/vendor/holdfast/sessions/config/holdfast.php';
                same($expected, (new Settings($config))->lock);
            }
        } finally {
            unset($_SERVER['HOLDFAST_LOCK']);
        }
    },
    'a conflict is logged with its key, its route and the setting' => function (): void {
        [$log, $id] = [new ArrayObject(), command('SESSION.CREATE', 'a|i:1;')[0]];
        foreach ([false, true] as $isConcurrent) {
            $session = newSession(['lock' => null, 'logger' => [$log, 'append']]);
            $session->lock->serve('POST', '/cart/secret', '/cart/{item}');
            $session->load($id);
            $isConcurrent && command('SESSION.SET', $id, 'a|i:3;');
            $save = fn () => $session->save($id, $isConcurrent ? 'a|i:4;' : 'a|i:2;');
            $isConcurrent ? thrown(SessionBusyException::class, $save) : $save();
            same((int) $isConcurrent, count(preg_grep('~"a".*POST /cart/\{item}.*"last_write_wins"~', (array) $log)));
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
