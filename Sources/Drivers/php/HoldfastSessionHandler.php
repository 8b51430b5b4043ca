<?php

// SPDX-License-Identifier: Apache-2.0

use Holdfast\Backend\Backend;
use Holdfast\Backend\Backends;
use Holdfast\Exception\ConnectionException;
use Holdfast\Laravel\LaravelLabel;
use Holdfast\Laravel\RequestEnd;
use Holdfast\Native\Cookie;
use Holdfast\Native\Handler;
use Holdfast\Settings;

// __DIR__ has symbolic links resolved, so a link to this file finds the package too.
class_exists(Settings::class) || require_once __DIR__ . '/autoload.php';

/**
 * The session handler of earlier releases, for `session_set_save_handler()` and for manual framework setups.
 *
 * New code uses `Holdfast\PhpSessions`, the Laravel provider or the Symfony bundle, which also handle outages,
 * remember-me cookies and migration.
 */
// phpcs:ignore PSR1.Classes.ClassDeclaration.MissingNamespace
final class HoldfastSessionHandler implements
    SessionHandlerInterface,
    SessionIdInterface,
    SessionUpdateTimestampHandlerInterface
{
    private Backend $backend;
    private Handler $handler;

    /**
     * @param string $socket A socket path, or any other value of the `url` setting.
     * @param bool $isLocking Whether requests of one session wait for each other. Otherwise the last write wins.
     * @param ?int $idleSeconds The setting `idle`.
     * @param ?int $days The setting `absolute`, in days.
     * @param ?Closure $onUnknownID Makes a framework replace an id that has no session.
     * @param ?string $namespace The setting `namespace`, which is required.
     * @param DateTimeInterface|string|null $namespaceSince The setting `namespace_since`.
     * @param bool $cookieDefaults The setting `cookie_defaults`.
     * @param string|false|null $userKey The setting `user_key`, which is required. False if you call `belongsTo()`.
     */
    public function __construct(
        #[\SensitiveParameter] string $socket = '/run/holdfast/holdfast.sock',
        bool $isLocking = true,
        ?int $idleSeconds = null,
        ?int $days = null,
        ?Closure $onUnknownID = null,
        ?string $namespace = null,
        DateTimeInterface|string|null $namespaceSince = null,
        bool $cookieDefaults = true,
        string|false|null $userKey = null,
    ) {
        // Earlier releases passed the address to phpredis, which also accepts a host name.
        $url = preg_match('~^/|://~', $socket) ? preg_replace(['~^tcp:~', '~^tls:~'], ['redis:', 'rediss:'], $socket)
            : "redis://$socket";
        $settings = new Settings([
            'url' => $url, 'lock' => $isLocking, 'idle' => $idleSeconds,
            'absolute' => $days === null ? null : $days * 86400, 'user_key' => $userKey,
            'namespace' => $namespace, 'namespace_since' => $namespaceSince,
        ]);
        // After a switch to the Laravel provider, a password change must still find these sessions.
        $settings->label = LaravelLabel::ofRunningApp($settings);
        $this->backend = Backends::open($settings);
        $key = $settings->requireUserKey();
        if ($key !== null && $onUnknownID !== null) {
            throw new InvalidArgumentException('With onUnknownID, pass false as userKey and call belongsTo().');
        }
        $this->handler = new Handler($this->backend, $settings, $key, $key !== null, $onUnknownID);
        if ($onUnknownID !== null) {
            RequestEnd::close($this->handler);
        } elseif (function_exists('session_status') && session_status() === PHP_SESSION_NONE && !headers_sent()) {
            // Without strict mode, PHP would store data under an id that the browser chose.
            ini_set('session.use_strict_mode', '1');
            $cookieDefaults && Cookie::applyDefaults();
            Cookie::keepPrivateWhenSent();
        }
    }

    public function open(string $path, string $name): bool
    {
        return $this->handler->open($path, $name);
    }

    // phpcs:ignore PSR1.Methods.CamelCapsMethodName.NotCamelCaps
    public function create_sid(): string
    {
        return $this->handler->create_sid();
    }

    public function validateId(#[\SensitiveParameter] string $id): bool
    {
        return $this->handler->validateId($id);
    }

    public function read(#[\SensitiveParameter] string $id): string
    {
        return self::translate(fn () => $this->handler->read($id));
    }

    public function write(#[\SensitiveParameter] string $id, string $data): bool
    {
        return self::translate(fn () => $this->handler->write($id, $data));
    }

    public function updateTimestamp(#[\SensitiveParameter] string $id, string $data): bool
    {
        return self::translate(fn () => $this->handler->updateTimestamp($id, $data));
    }

    public function destroy(#[\SensitiveParameter] string $id): bool
    {
        return self::translate(fn () => $this->handler->destroy($id));
    }

    public function close(): bool
    {
        return $this->handler->close();
    }

    public function gc(int $seconds): int
    {
        return 0;
    }

    /** Assigns the session to a user and gives it a new id. Call it before any output. */
    public function login(string $user): void
    {
        self::translate(fn () => $this->handler->login($user));
    }

    /** Sets the user of the session that is written under a new id, for frameworks that generate ids. */
    public function belongsTo(int|string|null $user): void
    {
        $this->handler->setOwner($user === null || $user === '' ? null : (string) $user);
    }

    /**
     * Lists a user's sessions. Times are in milliseconds, and a missing value is false.
     *
     * @return list<array<'handle'|'created'|'seen'|'ttl'|'ip'|'meta', string|int|false>>
     */
    public function devices(string $user): array
    {
        return array_map(
            static fn (array $row): array => array_map(static fn (mixed $value): mixed => $value ?? false, $row),
            self::translate(fn () => $this->backend->sessionsOf($user))
        );
    }

    /** Revokes one session by its handle, and returns whether it existed. */
    public function end(string $user, string $handle): bool
    {
        return self::translate(fn () => $this->backend->kill($user, $handle));
    }

    /** Revokes a user's sessions, optionally except one, and returns their number. */
    public function logOutEverywhere(string $user, #[\SensitiveParameter] ?string $exceptID = null): int
    {
        // After a rotation, the session moves to the caller's new id only with the next write.
        $exceptID = $exceptID === null ? null : $this->handler->storedIdOf($exceptID);
        return self::translate(fn () => $this->backend->logoutAll($user, $exceptID));
    }

    /** Apps written for earlier releases catch phpredis' exception when the daemon is unreachable. */
    private static function translate(#[\SensitiveParameter] Closure $call): mixed
    {
        try {
            return $call();
        } catch (ConnectionException $error) {
            throw class_exists(RedisException::class) ? new RedisException($error->getMessage(), 0, $error) : $error;
        }
    }
}
