<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\PhpSerializer;

require __DIR__ . '/support.php';

/** @return array<string, mixed> */
function sample(): array
{
    [$object, $shared] = [(object) ['a' => [1, 2.5, null, true]], 'text with "; } and r:1; |'];
    return [
        'first' => $object,
        'second' => ['again' => $object, 'x' => &$shared, 'y' => &$shared, 'date' => new DateTimeImmutable('@0')],
        'third' => [$object, new ArrayObject([-INF]), "\0\xff"],
        'empty' => [],
    ];
}

/** Encodes the sample with PHP's own session extension. */
function encodedByPhp(string $format): string
{
    session_start(['serialize_handler' => $format, 'use_cookies' => 0, 'save_path' => getenv('APP_GATES')]);
    $_SESSION = sample();
    $data = session_encode();
    session_destroy();
    return $data;
}

runTests([
    'both formats match the session extension' => function (): void {
        foreach (['php_serialize', 'php'] as $format) {
            $data = encodedByPhp($format);
            same($data, PhpSerializer::encode(sample()));
            same(serialize(sample()), serialize(PhpSerializer::decode($data, true)));
        }
    },
    'truncated data is unreadable unless it ends between two keys' => function (): void {
        $data = encodedByPhp('php');
        $isReadable = fn (int $length): bool => PhpSerializer::decode(substr($data, 0, $length), false) !== null;
        same(
            [0, strpos($data, 'second|'), strpos($data, 'third|'), strpos($data, 'empty|')],
            array_values(array_filter(range(0, strlen($data) - 1), $isReadable))
        );
    },
    'damaged data raises no error' => function (): void {
        $data = encodedByPhp('php');
        set_error_handler(fn (int $level, string $text) => !(error_reporting() & $level) ?: throw new Error($text));
        mt_srand(1);
        for ($round = 0; $round < 3000; $round++) {
            $byte = '0199:;{}"|asOCrR'[mt_rand(0, 15)];
            $values = PhpSerializer::decode(substr_replace($data, $byte, mt_rand(0, strlen($data)), 1), false);
            same(true, $values === null || is_array($values));
        }
        foreach (['a|}', 'a|s:9999999999:"', 'a|O:9999999999:"', 'a|C:1:"A":9999999999:{'] as $damaged) {
            same(null, PhpSerializer::decode($damaged, false));
        }
    },
]);
