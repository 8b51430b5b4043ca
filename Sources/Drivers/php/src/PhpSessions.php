<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Holdfast\Backend\Backends;
use Holdfast\Exception\SessionLimitException;
use Holdfast\Native\Cookie;
use Holdfast\Native\Handler;
use Holdfast\Native\ResponseGuard;
use InvalidArgumentException;

/** Stores PHP's `$_SESSION` in Holdfast. */
final class PhpSessions extends Sessions
{
    private const IGNORED_START_OPTIONS = ['sid_length', 'sid_bits_per_character'];

    private Handler $handler;

    /**
     * Installs the session handler without starting a session. Most apps call `start()` or `register()` instead.
     *
     * @param array<string, mixed> $settings See README.md.
     * @throws InvalidArgumentException if a setting is invalid.
     */
    public function __construct(#[\SensitiveParameter] array $settings = [])
    {
        if (!PhpSerializer::isSupported()) {
            throw new InvalidArgumentException('Holdfast needs session.serialize_handler = php or php_serialize.');
        }
        $parsed = new Settings($settings);
        $parsed->migratePrefix ??= 'PHPREDIS_SESSION:';
        IgnoredOptions::among($parsed, $settings, ['guard', 'count_failed_logins', 'revoke_closed_accounts']);
        IgnoredOptions::ofStockStore($parsed, ['session.save_path' => str_contains(session_save_path(), '://')]);
        parent::__construct(Backends::open($parsed), $parsed);
        $this->handler = new Handler($this->backend, $parsed, $parsed->requireUserKey());
        ini_set('session.use_strict_mode', '1');
        $parsed->cookieDefaults && Cookie::applyDefaults();
        ResponseGuard::protectEnd($parsed, $this->handler);
        // PHP's own shutdown function would save the session before the destructors have run.
        session_set_save_handler($this->handler, false);
    }

    /**
     * Replaces `session_start()`. It also buffers the output until the session is saved, and answers an uncaught
     * `UnavailableException` with status 503 and an uncaught `SessionLimitException` with 409.
     *
     * @param array<string, mixed> $settings See README.md.
     * @param array<string, mixed> $options The options of `session_start()`.
     */
    public static function start(#[\SensitiveParameter] array $settings = [], array $options = []): self
    {
        ResponseGuard::install();
        $sessions = new self($settings);
        IgnoredOptions::among($sessions->settings, $options, self::IGNORED_START_OPTIONS);
        IgnoredOptions::ofStockStore($sessions->settings, ['save_path' => isset($options['save_path'])]);
        session_start($options);
        return $sessions;
    }

    /**
     * For the `auto_prepend_file` of an app that calls `session_start()` itself. Unlike with `start()`, a failure of
     * the session decides the status even if the app catches the exception.
     *
     * @param array<string, mixed> $settings See README.md.
     */
    public static function register(#[\SensitiveParameter] array $settings = []): self
    {
        ResponseGuard::install();
        ResponseGuard::overrideApp();
        return new self($settings);
    }

    /**
     * Gives the session to the user under a new id. If the setting `user_key` names a key, it stores the user there.
     *
     * @throws SessionLimitException if the login is rejected. The visitor is logged out then.
     */
    public function login(int|string $user): void
    {
        $this->handler->login($user);
    }

    /** Revokes the session and deletes its cookies. Later writes to `$_SESSION` start an anonymous session. */
    public function logout(): void
    {
        if (session_status() !== PHP_SESSION_ACTIVE && !headers_sent()) {
            // PHP ignores a logout after session_write_close() or the option read_and_close.
            session_start();
        }
        $isStored = $this->handler->session()->id() !== null;
        $_SESSION = [];
        if (headers_sent()) {
            session_status() === PHP_SESSION_ACTIVE ? session_destroy() : $this->handler->session()->destroy();
            return;
        }
        session_regenerate_id(true);
        foreach ([...($isStored ? [session_name()] : []), ...$this->settings->rememberCookies] as $name) {
            Cookie::delete($name);
        }
        // The deletion must precede the new id, which is withdrawn if nothing is stored under it.
        Cookie::send(session_id(), null);
    }

    public function expireAfter(int $seconds): void
    {
        $this->handler->expireAfter($seconds);
    }

    protected function session(): Session
    {
        return $this->handler->session();
    }

    protected function visitor(): Visitor
    {
        return $this->handler->visitor();
    }
}
