<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Holdfast\Exception\ConnectionException;
use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionBusyException;
use Holdfast\Exception\SessionLimitException;
use Holdfast\Exception\UnavailableException;
use Holdfast\Session;
use Holdfast\Settings;

/** @internal Connects on demand, retries after a lost connection, and turns error replies into exceptions. */
final class Connection
{
    private const TRANSIENT_ERRORS = ['NOMASTER', 'OVERLOADED', 'UNCERTAIN', 'UNREPLICATED'];

    /** Whether the last command was sent twice, so that it may have seen its own effect. */
    public bool $wasRetried = false;
    private ?Socket $socket = null;
    private int|false $processId = false;
    private int $database = -1;

    public function __construct(private Address $address, private Settings $settings)
    {
    }

    /**
     * @param list<string|int> $command
     * @param list<string> $expected The error codes that are returned, as exceptions, instead of being thrown.
     * @param ?int $database The database to select first. Session commands need none.
     */
    public function call(#[\SensitiveParameter] array $command, array $expected = [], ?int $database = null): mixed
    {
        try {
            $reply = $this->exchange($this->inNamespace($command), $database);
            if ($reply instanceof HoldfastException && !in_array($reply->errorCode(), $expected, true)) {
                throw $this->classify($reply);
            }
            return $reply;
        } catch (UnavailableException $error) {
            // The adapters turn this exception into a 503, which frameworks do not log.
            if (!$error instanceof SessionBusyException) {
                $this->settings->log('sessions are unavailable: ' . $error->getMessage());
            }
            throw $error;
        }
    }

    /** The value of `WAIT` with which the daemon replies before the connection times out. */
    public function waitOption(float $seconds): int
    {
        return (int) ceil(1000 * min($seconds, $this->settings->timeout * 0.6, 15));
    }

    /** Returns an authenticated socket that no other command uses. */
    public function open(): Socket
    {
        $socket = new Socket($this->address->target, $this->settings->timeout);
        $this->handshake($socket);
        if ($this->selector() !== null) {
            // A daemon without namespaces could accept a subscription, and send it the events of other apps.
            $this->prepare($socket, $this->inNamespace(['SESSION.GET', Session::generateId(), 'NOTOUCH']));
        }
        return $socket;
    }

    public function selector(): ?string
    {
        return $this->settings->namespace;
    }

    /** Makes the daemon release this connection's locks. The next command reconnects. */
    public function close(): void
    {
        $this->socket?->shutDown();
        $this->socket = null;
    }

    public function log(string $message): void
    {
        $this->settings->log($message);
    }

    /**
     * @param list<string|int> $command
     * @return list<string|int>
     */
    private function inNamespace(#[\SensitiveParameter] array $command): array
    {
        $selector = str_starts_with((string) $command[0], 'SESSION.') ? $this->selector() : null;
        return $selector === null ? $command : ['SESSION.IN', $selector, ...$command];
    }

    /** @param list<string|int> $command */
    private function exchange(#[\SensitiveParameter] array $command, ?int $database): mixed
    {
        if ($this->processId !== getmypid()) {
            [$this->socket, $this->processId] = [null, getmypid()];
        }
        for ($this->wasRetried = false;; $this->wasRetried = true) {
            $isNew = $this->socket === null;
            $socket = $this->socket ?? new Socket($this->address->target, $this->settings->timeout);
            // The socket is only kept after a complete exchange, so that no reply can reach a later command.
            $this->socket = null;
            try {
                if ($isNew) {
                    $this->database = -1;
                    $this->handshake($socket);
                }
                if ($database !== null && $database !== $this->database) {
                    $this->prepare($socket, ['SELECT', $database]);
                    $this->database = $database;
                }
                $reply = $socket->exchange($command);
                $this->socket = $socket;
                return $reply;
            } catch (ConnectionException $error) {
                if ($this->wasRetried || $socket->hasTimedOut()) {
                    throw $error;
                }
            }
        }
    }

    private function handshake(Socket $socket): void
    {
        $password = $this->settings->password ?? $this->address->password ?? '';
        if ($password !== '') {
            $this->prepare($socket, ['AUTH', ...(array) $this->address->username, $password]);
        }
        if ($this->settings->protocol === 3) {
            $this->prepare($socket, ['HELLO', 3]);
        }
    }

    /** @param list<string|int> $command */
    private function prepare(Socket $socket, #[\SensitiveParameter] array $command): void
    {
        $reply = $socket->exchange($command);
        if ($reply instanceof HoldfastException) {
            throw $this->classify($reply);
        }
    }

    private function classify(#[\SensitiveParameter] HoldfastException $error): HoldfastException
    {
        $code = $error->errorCode();
        return match (true) {
            in_array($code, self::TRANSIENT_ERRORS, true) => new UnavailableException($error->getMessage()),
            $code === 'LOCKBUSY' => new SessionBusyException($error->getMessage()),
            $code === 'SESSIONLIMIT' => new SessionLimitException($error->getMessage()),
            // The reply may quote the arguments, which include the session id.
            str_starts_with($error->getMessage(), 'ERR unknown command') => new HoldfastException(
                "ERR unknown command. Check that {$this->address->target} is the address of holdfastd, "
                . 'or upgrade holdfastd.'
            ),
            $code === 'ERR' && preg_match('/is not a valid option|^ERR too many arguments/', $error->getMessage())
                => new HoldfastException(
                    "ERR the daemon is older than this driver; upgrade holdfastd ({$error->getMessage()})"
                ),
            $code === 'NOAUTH', $code === 'WRONGPASS' => new HoldfastException(
                "$code the password for {$this->address->target} is missing or wrong. "
                . 'Check the Holdfast settings "url" and "password".'
            ),
            default => $error,
        };
    }
}
