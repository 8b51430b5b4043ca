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
    public string $url = '/run/holdfast/holdfast.sock';
    /** Null for the unnamed namespace, which the setting spells `-`. */
    public ?string $namespace = null;
    public ?string $password = null;
    public float $timeout = 25.0;
    public int $protocol = 2;
    /** Null means that requests take turns, except in plain PHP, which locks. */
    public ?bool $lock = null;
    /** In seconds. */
    public float $lockWait = 5.0;
    /** @var list<string> */
    public array $lockPaths = [];
    /** @var list<string> */
    public array $lastWriteWins = [];
    public ?int $idle = null;
    public ?int $absolute = null;
    public ?int $limit = null;
    public string $limitPolicy = 'evict';
    public string $bind = 'off';
    public bool $cookieDefaults = true;
    public bool $countFailedLogins = false;
    /** @var list<string> */
    public array $rememberCookies = [];
    public bool $migrate = false;
    public ?string $migratePrefix = null;
    public ?int $migrateDatabase = null;
    public ?Fallback $fallback = null;
    /** A Unix time in seconds. */
    public ?int $since = null;
    /** False if the app has no logins or calls `login()`, and null if it has not said. */
    public string|false|null $userKey = null;
    /** @var ?list<string> */
    public ?array $guestIds = null;
    public bool $revokeClosedAccounts = true;
    public ?string $clientIp = null;
    public ?string $guard = null;
    public ?Closure $onRevoke = null;
    public ?Closure $logger = null;
    /** @internal Whether the framework's adapter has found remember-me cookies. */
    public bool $frameworkHasRememberMe = false;
    private bool $hasNamespaceSetting;

    /**
     * @param array<string, mixed> $values Null selects the default. Numbers and flags may be strings.
     * @throws InvalidArgumentException if a name or a value is invalid.
     */
    public function __construct(#[\SensitiveParameter] array $values = [])
    {
        foreach ($values as $name => $value) {
            // An environment variable may be empty, and getenv() returns false for a missing one.
            $isEmpty = match ($name) {
                'namespace', 'namespace_since', 'lock_wait' => $value === '' || $value === false,
                'lock' => $value === '',
                default => false,
            };
            if ($value !== null && !$isEmpty) {
                $this->{lcfirst(str_replace('_', '', ucwords((string) $name, '_')))} = self::parse("$name", $value);
            }
        }
        $this->hasNamespaceSetting = $this->namespace !== null;
        $this->namespace = $this->namespace === '-' ? null : $this->namespace;
        if ($this->fallback !== null && $this->since === null) {
            throw new InvalidArgumentException('The Holdfast setting "fallback" needs "since", the switch date.');
        }
    }

    /** @internal Not part of the constructor: Laravel also creates the settings in apps that use another driver. */
    public function requireNamespace(): void
    {
        if (!$this->hasNamespaceSetting) {
            throw new InvalidArgumentException(
                'The Holdfast setting "namespace" (in Laravel, HOLDFAST_NAMESPACE) is required, so that apps cannot '
                . 'accept each other\'s logins. Set it to a name of this app\'s own, such as "shop", or to "-" to keep '
                . 'the sessions of one existing app that had no name.'
            );
        }
    }

    /** @internal Plain PHP does not report logins. Returns null if no session key names the user. */
    public function requireUserKey(): ?string
    {
        return $this->userKey === false ? null : $this->userKey ?? throw new InvalidArgumentException(
            'The Holdfast setting "user_key" is required, so that a login gets a new session id and can be revoked. '
            . 'Set it to the key of $_SESSION that holds the user, such as "user_id", or to false if the app has no '
            . 'logins or calls login().'
        );
    }

    /** @internal Whether the app has remember-me cookies of any kind, even if a revocation can invalidate them. */
    public function hasRememberMe(): bool
    {
        return $this->frameworkHasRememberMe || $this->rememberCookies !== [] || $this->onRevoke !== null;
    }

    /** @internal Whether users can have sessions that await adoption, which are not listed. */
    public function adopts(): bool
    {
        return $this->migrate || $this->fallback !== null;
    }

    /** @internal Returns null if the value is not a valid wait for a lock. */
    public static function waitSeconds(mixed $value): ?float
    {
        return is_numeric($value) && $value >= 0 && $value <= 3600 ? (float) $value : null;
    }

    /** Writes to the `logger` setting, or to PHP's error log. */
    public function log(string $message): void
    {
        ($this->logger ?? 'error_log')("Holdfast: $message");
    }

    /** @internal Logs once a day per subject. PHP keeps no state between requests, so a file records the time. */
    public function logDaily(string $message, string $subject): void
    {
        // The web server may be unable to replace a file that a console command has created.
        $marker = sys_get_temp_dir() . '/holdfast-warning-' . hash('crc32b', __DIR__ . PHP_SAPI . $message . $subject);
        clearstatcache(false, $marker);
        // The @ operator would still call the app's error handler, which may throw.
        set_error_handler(static fn (): bool => true);
        try {
            if (filemtime($marker) > time() - 86400) {
                return;
            }
            // Unlike touch(), this never changes a file that another user's symlink points to.
            unlink($marker);
            fopen($marker, 'x');
        } finally {
            restore_error_handler();
        }
        $this->log($message);
    }

    private static function parse(string $name, #[\SensitiveParameter] mixed $value): mixed
    {
        $integer = fn (int $min, int $max): ?int => is_bool($value) ? null : filter_var(
            $value,
            FILTER_VALIDATE_INT,
            ['options' => ['min_range' => $min, 'max_range' => $max], 'flags' => FILTER_NULL_ON_FAILURE]
        );
        $choice = fn (string ...$choices): ?string => in_array($value, $choices, true) ? $value : null;
        $strings = is_array($value) && array_filter($value, 'is_string') === $value ? array_values($value) : null;
        [$parsed, $expected] = match ($name) {
            'url', 'password', 'migrate_prefix', 'client_ip', 'guard'
                => [is_string($value) ? $value : null, 'a string'],
            'user_key' => [$value === false || is_string($value) && $value !== '' ? $value : null, 'a key or false'],
            'namespace' => [
                is_string($value) && preg_match('/^(-|[A-Za-z0-9][A-Za-z0-9._-]{0,63})$/D', $value) ? $value : null,
                '"-", or a string of up to 64 letters, digits, ".", "_" and "-" that starts with a letter or digit',
            ],
            // Ignoring it would log out the users whose sessions have not moved yet.
            'namespace_since' => throw new InvalidArgumentException(
                'The Holdfast setting "namespace_since" (in Laravel, HOLDFAST_NAMESPACE_SINCE) no longer exists. '
                . 'Finish the switch on 1.3, keep the name, and remove the setting.'
            ),
            'timeout' => [
                is_numeric($value) && $value > 0 && $value <= 86400 ? (float) $value : null,
                'a number of seconds above 0 and up to 86400',
            ],
            'lock_wait' => [self::waitSeconds($value), 'a number of seconds from 0 to 3600'],
            'protocol' => [$integer(2, 3), '2 or 3'],
            'lock', 'migrate', 'count_failed_logins', 'revoke_closed_accounts', 'cookie_defaults'
                => [filter_var($value, FILTER_VALIDATE_BOOL, FILTER_NULL_ON_FAILURE), 'true or false'],
            'idle', 'absolute' => [$integer(1, PHP_INT_MAX), 'a positive whole number of seconds'],
            'limit' => [$integer(1, 10000), 'a whole number from 1 to 10000'],
            'migrate_database' => [$integer(0, PHP_INT_MAX), 'a database number'],
            'limit_policy' => [$choice('evict', 'reject'), '"evict" or "reject"'],
            'bind' => [$choice('off', 'report', 'enforce'), '"off", "report" or "enforce"'],
            'remember_cookies' => [$strings, 'a list of cookie names'],
            'lock_paths' => [
                $strings !== null && !preg_grep('#^/#', $strings, PREG_GREP_INVERT) ? $strings : null,
                'a list of paths that start with "/"',
            ],
            'last_write_wins' => [$strings, 'a list of session keys'],
            'guest_ids' => [
                is_array($value) && array_filter($value, 'is_scalar') === $value
                    ? array_map('strval', array_values($value))
                    : null,
                'a list of user ids',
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
