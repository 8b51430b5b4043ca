<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Exception\HoldfastException;
use Holdfast\Fallback;
use Holdfast\Settings;

require __DIR__ . '/support.php';

function load(Fallback $store, string $id, array $settings = []): ?array
{
    $session = newSession($settings + ['fallback' => $store, 'since' => gmdate('Y-m-d'), 'lock' => false]);
    return $session->load($id);
}

function dataOf(string $user): string
{
    return 'user_id|' . serialize($user);
}

runTests([
    'a session is adopted once, with its user' => function (): void {
        foreach ([getenv('APP_URL'), 'memory://'] as $url) {
            [$id, $user, $backend] = [newName(), newName(), backend(['url' => $url])];
            same(['user_id' => $user], load($store = fallback([$id => dataOf($user)]), $id, ['url' => $url]));
            same([[], $user], [$store->rows, $backend->get($id, null)->user]);
            $backend->destroy($id);
            same(null, load(fallback([$id => dataOf($user)]), $id, ['url' => $url]));
        }
    },
    'a logout everywhere holds, and the old record is deleted' => function (): void {
        foreach ([getenv('APP_URL'), 'memory://'] as $url) {
            backend(['url' => $url])->logoutAll($user = newName(), null);
            foreach ([$user, new UserId($user)] as $name) {
                $store = fallback([$id = newName() => 'user_id|' . serialize($name)]);
                same([null, []], [load($store, $id, ['url' => $url]), $store->rows]);
            }
        }
    },
    'a request that loses the race still gets the session' => function (): void {
        foreach ([true, false] as $isDeleted) {
            $rows = [$id = newName() => dataOf($user = newName())];
            $store = fallback($isDeleted ? [] : $rows, fn () => load(fallback($rows), $id));
            same([['user_id' => $user], 1], [load($store, $id), count(backend()->sessionsOf($user))]);
        }
    },
    'the store is not asked after 30 days, or about an implausible id' => function (): void {
        $store = fallback([], fn () => throw new Exception());
        same(null, load($store, newName(), ['since' => gmdate('Y-m-d', time() - 30 * 86400)]));
        same(null, load($store, '../' . newName()));
        thrown(HoldfastException::class, fn () => load($store, newName(), ['since' => time() - 29 * 86400]));
    },
    'an ended fallback is logged once, although each request has new settings' => function (): void {
        $messages = new ArrayObject();
        foreach ([1, 2, 3] as $_) {
            load(fallback([]), newName(), ['since' => '2019-01-01', 'logger' => [$messages, 'append']]);
        }
        same(1, count($messages));
    },
    'an unreadable record is left alone' => function (): void {
        $store = fallback($rows = [$id = newName() => 'a|broken']);
        same([null, $rows], [load($store, $id), $store->rows]);
    },
    'binary data is adopted' => function (): void {
        same(['a' => "\xff\0"], load(fallback([$id = newName() => 'a|' . serialize("\xff\0")]), $id));
    },
    'a record that is too large, or whose user is invalid or unreadable, is logged and kept' => function (): void {
        $users = ['user_id|O:6:"UserId":0:{}', 'user_id|s:1:"*";', 'user_id|' . serialize(str_repeat('x', 257))];
        foreach (['a|' . serialize(str_repeat('x', 4200000)), ...$users] as $data) {
            $store = fallback($rows = [$id = newName() => $data]);
            command('SET', "old:$id", $data, 'EX', '600');
            $log = new ArrayObject();
            $settings = ['migrate' => true, 'migrate_prefix' => 'old:', 'logger' => [$log, 'append']];
            same(null, load($store, $id, $settings));
            same([true, 1, 2], [$store->rows === $rows, command('EXISTS', "old:$id"), count($log)]);
        }
    },
    'an error of the store does not reveal the id' => function (): void {
        $store = fallback([], fn (string $id) => throw new RuntimeException("no table (id = $id)"));
        $id = newName();
        $message = thrown(HoldfastException::class, fn () => load($store, $id));
        same([true, false], [str_contains($message, 'no table'), str_contains($message, $id)]);
    },
    'an older daemon gives a clear error and deletes nothing' => function (): void {
        withServer(olderDaemon(), function (string $path): void {
            $store = fallback($rows = [$id = newName() => dataOf(newName())]);
            $message = thrown(HoldfastException::class, fn () => load($store, $id, ['url' => $path]));
            same([true, $rows], [str_contains($message, 'upgrade holdfastd'), $store->rows]);
        });
    },
    'a fallback needs a fixed date in the past' => function (): void {
        foreach ([null, 'today', '2026-13-45', gmdate('Y-m-d', time() + 2 * 86400)] as $since) {
            $values = ['fallback' => fallback([]), 'since' => $since];
            same(true, str_contains(thrown(InvalidArgumentException::class, fn () => new Settings($values)), 'since'));
        }
    },
]);
