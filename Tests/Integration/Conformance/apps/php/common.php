<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// What the three apps share: their settings, and the steps that do not depend on the framework.

use Holdfast\Sessions;

require_once __DIR__ . '/vendor/autoload.php';

/** @return array<string, mixed> */
function holdfastSettings(): array
{
    $settings = [];
    $names = ['url', 'password', 'protocol', 'timeout', 'idle', 'lock', 'limit', 'limit_policy', 'bind', 'migrate'];
    foreach ([...$names, 'namespace'] as $name) {
        $settings[$name] = getenv('APP_' . strtoupper($name)) ?: null;
    }
    $settings['namespace'] ??= getenv('APP_NAMESPACE') === false ? '-' : null;
    $settings['lock_wait'] = is_numeric($wait = getenv('APP_LOCK_WAIT')) ? $wait : null;
    $settings['lock'] = getenv('APP_LOCK') === '0' ? false : $settings['lock'];
    $settings += ['lock_paths' => ['/listed'], 'last_write_wins' => ['free']];
    // The server's workers share no memory.
    if ($settings['url'] === 'memory://') {
        $settings['url'] = 'file://' . getenv('APP_GATES') . '/sessions';
    }
    return $settings;
}

function passGate(string $name): void
{
    $path = getenv('APP_GATES') . "/$name";
    touch("$path.reached");
    for ($deadline = time() + 60; !file_exists("$path.open") && time() < $deadline;) {
        usleep(20000);
    }
}

/** The apps' user database has a single column. */
function rememberToken(string $user, ?string $newToken = null): string
{
    $path = getenv('APP_GATES') . '/user-' . bin2hex($user);
    if ($newToken !== null) {
        file_put_contents($path, $newToken);
    }
    return is_file($path) ? file_get_contents($path) : '';
}

/**
 * Returns a closure that prints the results, after the gate of a final `stream` step.
 *
 * @param array<string, Closure> $actions The framework's own steps.
 */
function runSteps(string $json, array $actions, ?Sessions $sessions): Closure
{
    $actions += [
        'render' => $actions['get'],
        'append' => fn (string $key, string $text) => $actions['set']($key, $actions['get']($key) . $text),
        'count' => function (string $key) use ($actions): int {
            $actions['set']($key, $actions['get']($key) + 1);
            return $actions['get']($key);
        },
        'expire' => fn (int $seconds) => $sessions->expireAfter($seconds),
        'devices' => fn () => $sessions->devices(),
        'revoke' => fn (string $handle) => $sessions->revoke($handle),
        'logoutOthers' => fn () => $sessions->logoutOthers(),
        'logoutEverywhere' => fn (string $user) => $sessions->logoutEverywhere($user),
        'loginFailed' => fn (string $user) => $sessions->countFailedLogin($user),
        'gate' => 'passGate',
        'stream' => fn () => null,
        'fail' => fn () => throw new RuntimeException('The step "fail" ran.'),
    ];
    [$results, $gate] = [[], null];
    foreach (json_decode($json) as $arguments) {
        $name = array_shift($arguments);
        $result = $actions[$name](...$arguments);
        $isQuery = in_array($name, ['get', 'render', 'count', 'user', 'devices', 'loginFailed'], true);
        $results[] = $isQuery ? $result : null;
        $gate = $name === 'stream' ? $arguments[0] : null;
    }
    return function () use ($results, $gate): void {
        $gate === null || passGate($gate);
        echo json_encode($results);
    };
}
