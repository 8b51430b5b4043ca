<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Exception\RememberMeException;
use Holdfast\PhpSessions;
use Holdfast\RevocationEvent;

require __DIR__ . '/support.php';

// A lost event would block forever.
pcntl_alarm(300);

/** Returns the events up to the one for which the closure returns false. */
function events(array $settings, Closure $callback): array
{
    $events = [];
    $sessions = new PhpSessions(REQUIRED + $settings);
    $sessions->onRevocation(function (RevocationEvent $event) use (&$events, $callback): mixed {
        $events[] = array_filter((array) $event);
        return $callback($event, count($events));
    });
    return $events;
}

function push(string $kind, string $channel, string $text): string
{
    $bulk = fn (string $each) => '$' . strlen($each) . "\r\n$each\r\n";
    return "*3\r\n" . implode(array_map($bulk, [$kind, "__holdfast__:$channel", $text]));
}

runTests([
    'events name handles and users' => function (): void {
        $password = ['url' => getenv('APP_PASSWORD_URL'), 'protocol' => 3];
        foreach ([['url' => getenv('APP_URL')], $password, ['url' => 'memory://']] as $settings) {
            [$backend, $user, $ids] = [backend($settings), newName(), [newName(), newName()]];
            array_map(fn (string $id) => $backend->create($id, '', TIMES + ['USER' => [$user]]), $ids);
            [$killed, $spared] = array_map(fn (string $id) => $backend->handle($id, null), $ids);
            // A cluster's shards publish in any order.
            $awaited = [
                ['type' => 'session', 'handle' => $killed, 'reason' => 'killed'],
                ['type' => 'user', 'user' => $user, 'except' => $spared],
            ];
            $revoke = fn () => [$backend->kill($user, $killed), $backend->logoutAll($user, $ids[1])];
            $events = events($settings, function (RevocationEvent $event, int $number) use (&$awaited, $revoke): bool {
                $number === 1 && $revoke();
                $awaited = array_filter($awaited, fn (array $each) => $each !== array_filter((array) $event));
                return $awaited !== [];
            });
            same([['type' => 'missed'], []], [$events[0], $awaited]);
        }
    },
    'a subscription survives errors, and reports what it may have missed' => function (): void {
        $subscribed = push('subscribe', 'gap', '1') . push('subscribe', 'revocations', '2');
        $replies = [
            "-NOMASTER there is no master\r\n",
            $subscribed . push('message', 'gap', 'generation 2') . push('message', 'revocations', '{"type":"new"}')
                . push('message', 'revocations', 'text'),
            $subscribed . push('message', 'revocations', '{"type":"all"}'),
        ];
        $serve = fn ($client, int $number) => fread($client, 4096) && fwrite($client, $replies[$number]);
        withServer($serve, function (string $path): void {
            $log = new ArrayObject();
            $events = events(['url' => $path, 'logger' => [$log, 'append']], fn (RevocationEvent $event, int $number)
                => $number === 1 ? throw new Exception('in the callback') : $event->type !== 'all');
            same([...array_fill(0, 5, 'missed'), 'all'], array_column($events, 'type'));
            same(2, count(preg_grep('/NOMASTER|in the callback/', (array) $log)));
        });
    },
    'each helper reports its state' => function (): void {
        foreach ([getenv('APP_URL'), 'memory://'] as $url) {
            same(null, ($sessions = new PhpSessions(REQUIRED + ['url' => $url]))->revocationState());
            same([0, 'confirmed'], [$sessions->logoutEverywhere(newName()), $sessions->revocationState()]);
        }
        $helpers = [
            fn (PhpSessions $sessions) => $sessions->revoke(str_repeat('a', 24), 'ann'),
            fn (PhpSessions $sessions) => $sessions->logoutOthers('ann'),
            fn (PhpSessions $sessions) => $sessions->logoutEverywhere('ann'),
        ];
        foreach ($helpers as $index => $helper) {
            withServer(relay(fn () => "*2\r\n:1\r\n+pending\r\n"), function (string $path) use ($helper, $index): void {
                $sessions = new PhpSessions(REQUIRED + ['url' => $path]);
                same([$index === 0 ?: 1, 'pending'], [$helper($sessions), $sessions->revocationState()]);
            });
        }
    },
    'with remember-me cookies but no hook, each helper ends the session and then fails' => function (): void {
        $sessions = new PhpSessions(REQUIRED + ['url' => getenv('APP_URL'), 'remember_cookies' => ['remember']]);
        foreach (['revoke', 'logoutOthers', 'logoutEverywhere'] as $helper) {
            [$id, , , $handle] = command('SESSION.CREATE', 'a|i:1;', 'USER', $user = newName());
            $arguments = $helper === 'revoke' ? [$handle, $user] : [$user];
            $message = thrown(RememberMeException::class, fn () => $sessions->$helper(...$arguments));
            same([true, null], [str_contains($message, '"on_revoke"'), $sessions->revocationState()]);
            same(null, command('SESSION.GET', $id));
        }
    },
]);
