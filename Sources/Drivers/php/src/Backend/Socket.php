<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Holdfast\Exception\ConnectionException;
use Holdfast\Exception\HoldfastException;

/** @internal One stream that speaks RESP2 or RESP3. */
final class Socket
{
    private const MAX_LINE_BYTES = 65536;
    private const CHUNK_BYTES = 65536;
    private const MAX_DEPTH = 8;

    /** @var resource */
    private $stream;
    private float $deadline = 0;

    public function __construct(private string $target, private float $timeout)
    {
        // A TLS failure has its cause only in a warning.
        $warning = null;
        set_error_handler(static function (int $level, string $message) use (&$warning): bool {
            $warning ??= $message;
            return true;
        });
        try {
            $context = stream_context_create(['socket' => ['tcp_nodelay' => true]]);
            $stream = stream_socket_client($target, $code, $cause, $timeout, STREAM_CLIENT_CONNECT, $context);
        } finally {
            restore_error_handler();
        }
        $this->stream = $stream ?: throw new ConnectionException(
            "cannot connect to $target: " . ($cause ?: $warning) . '. Check the "url" setting and that holdfastd runs.'
        );
        // By default, PHP makes two system calls for every 8 KiB.
        stream_set_chunk_size($this->stream, self::CHUNK_BYTES);
    }

    /**
     * Returns the reply. A map becomes the list of its values, and an error reply is returned as an exception.
     *
     * @param list<string|int> $command
     * @throws ConnectionException after which the socket must be discarded.
     */
    public function exchange(#[\SensitiveParameter] array $command): mixed
    {
        $this->deadline = self::now() + $this->timeout;
        $lines = ['*' . count($command)];
        foreach ($command as $argument) {
            array_push($lines, '$' . strlen((string) $argument), $argument);
        }
        $bytes = implode("\r\n", [...$lines, '']);
        for ($sent = 0; $sent < strlen($bytes); $sent += $count) {
            $count = @fwrite($this->armed(), substr($bytes, $sent, self::CHUNK_BYTES)) ?: throw $this->failure();
        }
        return $this->readReply(0);
    }

    /** Returns a subscription's next message, or null if none arrives in time or a signal ends the wait. */
    public function receive(int $seconds): mixed
    {
        [$readable, $none] = [[$this->stream], null];
        if (!@stream_select($readable, $none, $none, $seconds)) {
            return null;
        }
        $this->deadline = self::now() + $this->timeout;
        return $this->readReply(0);
    }

    /** Ends the connection even if a child process has inherited it. */
    public function shutDown(): void
    {
        @stream_socket_shutdown($this->stream, STREAM_SHUT_RDWR);
    }

    public function hasTimedOut(): bool
    {
        return self::now() >= $this->deadline || (stream_get_meta_data($this->stream)['timed_out'] ?? false);
    }

    private function readReply(int $depth): mixed
    {
        $line = @fgets($this->armed(), self::MAX_LINE_BYTES);
        if ($line === false || !str_ends_with($line, "\r\n")) {
            throw $this->failure();
        }
        [$type, $text] = [$line[0], substr($line, 1, -2)];
        return match ($depth < self::MAX_DEPTH ? $type : '') {
            '+' => $text,
            '-' => new HoldfastException($text),
            ':' => (int) $text,
            '_' => null,
            '$' => (int) $text < 0 ? null : $this->readBulk((int) $text),
            '*', '~', '>', '%' => (int) $text < 0 ? null : $this->readList((int) $text, $type === '%', $depth + 1),
            default => throw new ConnectionException(
                "$this->target does not speak the Redis protocol. Check the \"url\" setting."
            ),
        };
    }

    private function readBulk(int $length): string
    {
        for ($bytes = ''; ($missing = $length - strlen($bytes) + 2) > 0; $bytes .= $chunk) {
            $chunk = @fread($this->armed(), min($missing, self::CHUNK_BYTES));
            if ($chunk === false || $chunk === '') {
                throw $this->failure();
            }
        }
        return substr($bytes, 0, -2);
    }

    /** @return list<mixed> */
    private function readList(int $count, bool $isMap, int $depth): array
    {
        for ($values = []; count($values) < $count;) {
            if ($isMap) {
                $this->readReply($depth);
            }
            $values[] = $this->readReply($depth);
        }
        return $values;
    }

    /** @return resource The stream, with the rest of the command's time as its timeout. */
    private function armed()
    {
        $left = $this->deadline - self::now();
        if ($left <= 0) {
            throw $this->failure();
        }
        stream_set_timeout($this->stream, (int) $left, max(1000, (int) (fmod($left, 1) * 1e6)));
        return $this->stream;
    }

    private function failure(): ConnectionException
    {
        return new ConnectionException($this->hasTimedOut()
            ? "$this->target did not reply within $this->timeout s (the \"timeout\" setting)."
            : "the connection to $this->target was closed.");
    }

    private static function now(): float
    {
        return hrtime(true) / 1e9;
    }
}
