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

/** Text that looks like serialized data. Its length may be on either side of a power of ten. */
function randomText(): string
{
    $pieces = ['";', '}', '|', 'r:1;', 'R:2;', 's:1:"', 'a:1:{', 'i:0;', 'N;', "\0\xff", "\n", 'ü', ' '];
    $length = mt_rand(0, 3) ? mt_rand(0, 10 ** mt_rand(1, 3)) : [10 ** mt_rand(1, 4), mt_rand(1, 12000)][mt_rand(0, 1)];
    $text = implode(array_map(fn () => $pieces[array_rand($pieces)], range(0, 6)));
    return substr(str_repeat($text, $length), 0, max(0, $length - mt_rand(0, 1)));
}

/** @param array<int, mixed> $shared Earlier values, which become back references. */
function randomValue(array &$shared, int $depth): mixed
{
    $kind = mt_rand(0, $depth < 4 ? 8 : 4);
    if ($kind <= 4) {
        $scalars = [null, true, -mt_rand(), mt_rand() / 7, INF];
        return $kind < 2 ? randomText() : ($kind < 4 ? $scalars[array_rand($scalars)] : $shared[array_rand($shared)]);
    }
    for ($values = [], $count = mt_rand(0, 4); $count > 0; $count--) {
        $key = mt_rand(0, 1) ? $count : 'k' . randomText();
        mt_rand(0, 9) ? $values[$key] = randomValue($shared, $depth + 1) : $values[$key] = &$shared[0];
    }
    return match ($kind) {
        5 => $shared[] = (object) $values,
        6 => array_reduce(range(0, mt_rand(0, 10)), fn (array $inner) => [$inner], $values),
        default => $values,
    };
}

/**
 * Encodes the values with PHP's own session extension.
 *
 * @param ?array<string, mixed> $values The default is the sample.
 */
function encodedByPhp(string $format, ?array $values = null): string
{
    session_start(['serialize_handler' => $format, 'use_cookies' => 0, 'save_path' => getenv('APP_GATES')]);
    $_SESSION = $values ?? sample();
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
    'random sessions match the session extension, also beyond the limits of PCRE' => function (): void {
        $limit = ini_get('pcre.backtrack_limit');
        foreach (range(1, 600) as $seed) {
            mt_srand($seed);
            [$shared, $values] = [['shared', new stdClass()], []];
            foreach (range(0, mt_rand(0, 5)) as $number) {
                $key = ['key', 'i:1;', '}', 's:1:"', 'r:1;'][mt_rand(0, 4)] . $number;
                $values[$key] = randomValue($shared, 0);
            }
            $data = encodedByPhp('php', $values);
            ini_set('pcre.backtrack_limit', $seed % 3 === 0 ? '100' : $limit);
            [$encoded, $decoded] = [PhpSerializer::encode($values), PhpSerializer::decode($data, true)];
            ini_set('pcre.backtrack_limit', $limit);
            same([$seed => true], [$seed => $data === $encoded]);
            // A reference with a single use does not survive any decoding.
            same([$seed => true], [$seed => serialize(unserialize(serialize($values))) === serialize($decoded)]);
        }
    },
    'the scan consumes a string of each length exactly' => function (): void {
        $pattern = (new ReflectionClassConstant(PhpSerializer::class, 'PLAIN_VALUES'))->getValue();
        foreach (range(0, 9999) as $length) {
            preg_match($pattern, ($value = serialize(substr(str_repeat('";', $length), 0, $length))) . '";', $match);
            same([$length => true], [$length => $match[0] === $value]);
        }
    },
    'the contents of a Serializable object are skipped' => function (): void {
        $data = 'a|a:2:{i:0;C:4:"Gone":6:{r:1;}|}i:1;s:4:"r:1;";}b|i:2;';
        $values = PhpSerializer::decode($data, false);
        same(['r:1;', 2], [$values['a'][1], $values['b']]);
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
