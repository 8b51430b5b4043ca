<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Backend\Address;
use Holdfast\Backend\Backend;
use Holdfast\Backend\Backends;
use Holdfast\Backend\Connection;
use Holdfast\Settings;

require_once getenv('APP_DIRECTORY') . '/vendor/autoload.php';

// phpcs:ignore PSR1.Classes.ClassDeclaration.MissingNamespace
final class UserId
{
    public function __construct(private string $text)
    {
    }

    public function __toString(): string
    {
        return $this->text;
    }
}

/** @param array<string, Closure> $tests */
function runTests(array $tests): void
{
    $failures = 0;
    foreach ($tests as $name => $test) {
        try {
            $test();
        } catch (Throwable $error) {
            $failures++;
            fwrite(STDERR, "FAIL  $name: $error\n");
        }
    }
    fwrite(STDERR, basename($_SERVER['argv'][0]) . ': ' . count($tests) . " tests, $failures failed\n");
    exit($failures === 0 ? 0 : 1);
}

function same(mixed $expected, mixed $actual): void
{
    if ($expected !== $actual) {
        throw new LogicException('expected ' . var_export($expected, true) . ', got ' . var_export($actual, true));
    }
}

/** Returns the message of the expected exception. */
function thrown(string $class, Closure $body): string
{
    try {
        $body();
    } catch (Throwable $error) {
        return $error instanceof $class ? $error->getMessage() : throw $error;
    }
    throw new LogicException("expected a $class");
}

function newName(): string
{
    return bin2hex(random_bytes(20));
}

/** @param array<string, mixed> $settings */
function backend(array $settings = []): Backend
{
    return Backends::open(new Settings($settings + ['url' => getenv('APP_URL')]));
}

/** Sends a command on a connection of its own. */
function command(string|int ...$command): mixed
{
    return (new Connection(new Address(getenv('APP_URL')), new Settings()))->call($command);
}

function isLocked(string $id): bool
{
    $backend = backend();
    $token = $backend->lock($id, 0.001);
    $token === null || $backend->unlock($id, $token);
    return $token === null;
}

/** Makes the replacement of this id appear to be ten seconds old. */
function ageSupersededId(string $id): void
{
    command('PEXPIRE', 'holdfast:superseded:' . hash('sha256', $id), 290000);
}

/** A value that the daemon refuses to store. */
function oversized(): string
{
    return str_repeat('x', 600000);
}
