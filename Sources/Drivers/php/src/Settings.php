<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Closure;
use DateTimeInterface;
use InvalidArgumentException;

/** The validated settings that README.md describes. */
final class Settings
{
    public const DEFAULT_IDLE_SECONDS = 7200;

    public string $url = '/run/holdfast/holdfast.sock';
    public ?string $password = null;
    public float $timeout = 25.0;
    public int $protocol = 2;
    public bool $lock = true;
    public ?int $idle = null;
    public int $absolute = 30 * 86400;
    public ?int $limit = null;
    public string $limitPolicy = 'evict';
    public string $bind = 'off';
    public bool $countFailedLogins = false;
    /** @var list<string> */
    public array $rememberCookies = [];
    public bool $migrate = false;
    public ?string $migratePrefix = null;
    public ?int $migrateDatabase = null;
    public ?Fallback $fallback = null;
    /** A Unix time in seconds. */
    public ?int $since = null;
    public string $userKey = 'user_id';
    public ?string $clientIp = null;
    public ?string $guard = null;
    public ?Closure $onRevoke = null;
    public ?Closure $logger = null;

    /**
     * @param array<string, mixed> $values Null selects the default. Numbers and flags may be strings.
     * @throws InvalidArgumentException if a name or a value is invalid.
     */
    public function __construct(#[\SensitiveParameter] array $values = [])
    {
        foreach ($values as $name => $value) {
            if ($value !== null) {
                $this->{lcfirst(str_replace('_', '', ucwords((string) $name, '_')))} = self::parse("$name", $value);
            }
        }
        if ($this->fallback !== null && $this->since === null) {
            throw new InvalidArgumentException('The Holdfast setting "fallback" needs "since", the switch date.');
        }
    }

    /** Writes to the `logger` setting, or to PHP's error log. */
    public function log(string $message): void
    {
        ($this->logger ?? 'error_log')("Holdfast: $message");
    }

    private static function parse(string $name, #[\SensitiveParameter] mixed $value): mixed
    {
        $integer = fn (int $min, int $max): ?int => is_bool($value) ? null : filter_var(
            $value,
            FILTER_VALIDATE_INT,
            ['options' => ['min_range' => $min, 'max_range' => $max], 'flags' => FILTER_NULL_ON_FAILURE]
        );
        $choice = fn (string ...$choices): ?string => in_array($value, $choices, true) ? $value : null;
        [$parsed, $expected] = match ($name) {
            'url', 'password', 'migrate_prefix', 'user_key', 'client_ip', 'guard'
                => [is_string($value) ? $value : null, 'a string'],
            'timeout' => [
                is_numeric($value) && $value > 0 && $value <= 86400 ? (float) $value : null,
                'a number of seconds above 0 and up to 86400',
            ],
            'protocol' => [$integer(2, 3), '2 or 3'],
            'lock', 'migrate', 'count_failed_logins'
                => [filter_var($value, FILTER_VALIDATE_BOOL, FILTER_NULL_ON_FAILURE), 'true or false'],
            'idle', 'absolute' => [$integer(1, PHP_INT_MAX), 'a positive whole number of seconds'],
            'limit' => [$integer(1, 10000), 'a whole number from 1 to 10000'],
            'migrate_database' => [$integer(0, PHP_INT_MAX), 'a database number'],
            'limit_policy' => [$choice('evict', 'reject'), '"evict" or "reject"'],
            'bind' => [$choice('off', 'report', 'enforce'), '"off", "report" or "enforce"'],
            'remember_cookies' => [
                is_array($value) && array_filter($value, 'is_string') === $value ? array_values($value) : null,
                'a list of cookie names',
            ],
            'fallback' => [$value instanceof Fallback ? $value : null, 'an implementation of ' . Fallback::class],
            'since' => [self::pastTime($value), 'a date (YYYY-MM-DD, UTC) that is not in the future'],
            'on_revoke', 'logger' => [is_callable($value) ? Closure::fromCallable($value) : null, 'a callable'],
            default => throw new InvalidArgumentException(
                "Unknown Holdfast setting \"$name\". The package's README lists all settings."
            ),
        };
        return $parsed ?? throw new InvalidArgumentException("The Holdfast setting \"$name\" must be $expected.");
    }

    /** A relative or future date would keep a fallback in use after the daemon has forgotten logouts. */
    private static function pastTime(mixed $value): ?int
    {
        $time = match (true) {
            $value instanceof DateTimeInterface => $value->getTimestamp(),
            is_string($value) && preg_match('/^\d{4}-\d\d-\d\d$/D', $value) => strtotime("$value UTC"),
            // Symfony's YAML parser turns an unquoted date into a Unix time.
            default => is_int($value) ? $value : false,
        };
        return $time !== false && $time <= time() ? $time : null;
    }
}
