<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// The page that DifferentialTest.php requests. The body names the framework, the driver and the steps.

require getenv('APP_DIRECTORY') . '/vendor/autoload.php';

const NEWER_SETTINGS = ['namespace' => null, 'lock_paths' => null, 'last_write_wins' => null];

define('QUERY', json_decode(file_get_contents('php://input'), true) + ['seed' => 0]);

/** Records an observation that may differ from the stock store's, under its name in the manual's table. */
function mayDiffer(string $name, mixed $observation): void
{
    $GLOBALS['differences'][$name] = json_encode($observation);
}

/**
 * Returns the outcome of each step as JSON. Without steps, it describes the operations instead.
 *
 * @param array<string, Closure> $operations Each gets a key and a value, and is named after the methods that it calls.
 * @param Closure(): mixed $state Compared at the start and after each step.
 * @param list<string> $interface The methods that the operations must cover.
 */
function perform(array $operations, Closure $state, array $interface): string
{
    if (!isset(QUERY['steps'])) {
        $uncovered = array_diff($interface, explode(' ', implode(' ', array_keys($operations))));
        return json_encode(['operations' => array_keys($operations), 'uncovered' => $uncovered]);
    }
    $keys = ['a', 'b', 'cart', 'cart.items', 'naïve key'];
    $outcomes = [['result' => var_export($state(), true), 'differences' => []]];
    foreach (QUERY['steps'] as [$name, $key, $value]) {
        $object = (object) ['id' => 7];
        $values = [
            0, 1.0, '', false, null, [], "a|b\";\0", ['items' => [3 => 'x', 'y' => [1]]], [$object, $object],
            new DateTimeImmutable('2020-01-01 UTC'),
        ];
        $GLOBALS['differences'] = [];
        $result = $operations[$name]($keys[$key % count($keys)], $values[$value % count($values)]);
        $outcomes[] = ['result' => var_export([$result, $state()], true), 'differences' => $GLOBALS['differences']];
    }
    return json_encode($outcomes);
}

if (QUERY['driver'] === 'previous') {
    spl_autoload_register(function (string $class): void {
        $file = getenv('APP_GATES') . '/previous/src' . strtr(substr($class, strlen('Holdfast')), '\\', '/') . '.php';
        if (str_starts_with($class, 'Holdfast\\') && is_file($file)) {
            require $file;
        }
    }, true, true);
}
require __DIR__ . '/' . strtolower(QUERY['framework']) . '.php';
