<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// Runs seeded sequences on each framework's own store, on this driver and on the previous release's driver.
// It uses a server, because PHP sets cookies only there and one request cannot load two releases.

require __DIR__ . '/support.php';

const TABLE = __DIR__ . '/../../../../../../Sources/Drivers/DIFFERENCES.md';

define('URL', serve(__DIR__ . '/differential/index.php'));

/** @param array<string, string> $cookies Updated as a browser would. */
function visit(array $query, array &$cookies = []): mixed
{
    [$lines, $body] = post(URL, json_encode($query), 'Cookie: ' . implode('; ', $cookies));
    foreach ($lines as $header) {
        if (preg_match('/^Set-Cookie: ((\w+)=[^;]*)/i', $header, $cookie)) {
            $cookies = array_filter([$cookie[2] => str_contains($header, 'Max-Age=0') ? null : $cookie[1]] + $cookies);
        }
    }
    return json_decode($body, true) ?? [['result' => $lines[0], 'differences' => []]];
}

/** @return list<list<array{string, int, int}>> Requests that together run each operation twice. */
function sequence(array $operations, int $seed): array
{
    mt_srand($seed);
    $steps = array_map(fn (string $name) => [$name, mt_rand(0, 99), mt_rand(0, 99)], [...$operations, ...$operations]);
    shuffle($steps);
    for ($requests = []; $steps !== [];) {
        $requests[] = array_splice($steps, 0, mt_rand(1, 7));
    }
    return [...$requests, []];
}

/** Returns the outcome of each step, under a key that locates it. The closure picks each request's driver. */
function play(string $framework, int $seed, array $requests, Closure $pick): array
{
    [$cookies, $outcomes, $text] = [[], [], ''];
    foreach ($requests as $number => $steps) {
        [$before, $text] = [$text, implode(', ', array_column($steps, 0))];
        $driver = $pick($number, $text);
        foreach (visit(compact('framework', 'seed', 'driver', 'steps'), $cookies) as $index => $outcome) {
            $outcomes["seed $seed, request $number, step $index of [$text] after [$before]"] = $outcome;
        }
    }
    return $outcomes;
}

/** @return list<string> The names of the intended differences that occurred. Any other difference fails. */
function compare(string $run, array $stock, array $actual): array
{
    $names = [];
    foreach ($stock as $step => $expected) {
        same(["$run, $step" => $expected['result']], ["$run, $step" => $actual[$step]['result'] ?? null]);
        $names += array_diff_assoc($expected['differences'], $actual[$step]['differences']);
    }
    return array_keys($names);
}

/** An intended difference is a regression if the previous release did not have it. */
function requireNoRegression(array $stock, array $previous, array $current): void
{
    foreach ($stock as $step => $expected) {
        if ($expected === $previous[$step]) {
            same(["regression, $step" => $expected], ["regression, $step" => $current[$step]]);
        }
    }
}

/** @param list<string> $faults Patterns of the requests that the previous release gets wrong, and so does not serve. */
function check(string $framework, array $faults): void
{
    ['operations' => $operations, 'uncovered' => $uncovered] = visit(compact('framework') + ['driver' => 'stock']);
    same([], $uncovered);
    $found = [];
    foreach (range(1, getenv('HOLDFAST_LONG') ? 25 : 4) as $seed) {
        $run = fn (Closure $pick) => play($framework, $seed, sequence($operations, $seed), $pick);
        [$stock, $current] = [$run(fn () => 'stock'), $run(fn () => 'current')];
        same([], array_filter($stock, fn (array $outcome) => str_starts_with($outcome['result'], 'HTTP/')));
        array_push($found, ...compare('current', $stock, $current));
        // The previous release serves every request, and then every second one.
        foreach (is_dir(getenv('APP_GATES') . '/previous') ? ['previous' => 1, 'mixed' => 2] : [] as $name => $period) {
            $outcomes = $run(fn (int $number, string $text)
                => $number % $period || preg_match('/' . implode('|', $faults) . '/', $text) ? 'current' : 'previous');
            compare($name, $stock, $outcomes);
            requireNoRegression($stock, $outcomes, $current);
        }
    }
    preg_match_all("/^\| $framework \| `(.+?)` \|/m", file_get_contents(TABLE), $rows);
    same(['unlisted' => [], 'unused' => []], [
        'unlisted' => array_unique(array_diff($found, $rows[1])), 'unused' => array_diff($rows[1], $found),
    ]);
}

runTests([
    'plain PHP matches its files handler' => fn () => check('PHP', [
        'guest', '(regenerate|rotation|old id|log in|assign).*(destroy|unset|replace|log out)',
        '(regenerate|rotation|log out).*(close|commit|abort|reset|look up|params)|old id',
    ]),
    'Laravel matches its Redis driver' => fn () => check('Laravel', [
        'sub-request', 'dispatch', 'copy', 'start', 'setId', 'getEncrypter',
    ]),
    'Symfony matches its Redis handler' => fn () => check('Symfony', [
        'getMetadataBag', '(clear|invalidate|log out|replace).*(setId|old id)',
    ]),
]);
