<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Backend;

use Closure;
use Holdfast\Exception\HoldfastException;
use Holdfast\PhpSerializer;

/** @internal The state of `file:///directory`. All sessions share one file, which is only suitable for development. */
final class FileState implements State
{
    private const POLL_MICROSECONDS = 10000;

    /** @var array<string, resource> The held lock files by name. */
    private array $locks = [];
    private string $prefix;

    public function __construct(private string $directory, ?string $namespace = null)
    {
        // Names are case-sensitive, unlike some file systems.
        $this->prefix = $namespace === null ? '' : bin2hex($namespace) . '-';
    }

    public function transact(Closure $body): mixed
    {
        $file = $this->open($this->prefix . 'sessions');
        try {
            flock($file, LOCK_EX);
            $before = (string) stream_get_contents($file);
            $state = PhpSerializer::unserializeArray($before, false) ?? [];
            $result = $body($state);
            $after = serialize($state);
            if ($after !== $before) {
                rewind($file);
                if (@fwrite($file, $after) !== strlen($after) || !ftruncate($file, strlen($after))) {
                    throw $this->failure();
                }
            }
            return $result;
        } finally {
            fclose($file);
        }
    }

    public function lock(string $id, float $waitSeconds): ?string
    {
        $name = $this->prefix . hash('sha256', $id) . '.lock';
        for ($deadline = microtime(true) + $waitSeconds;; usleep(self::POLL_MICROSECONDS)) {
            $file = $this->open($name);
            // The previous holder may have deleted the file since it was opened.
            if (flock($file, LOCK_EX | LOCK_NB) && fstat($file)['nlink'] > 0) {
                $this->locks[$name] = $file;
                return $name;
            }
            fclose($file);
            if (microtime(true) >= $deadline) {
                return null;
            }
        }
    }

    public function unlock(string $token): void
    {
        @unlink("$this->directory/$token");
        unset($this->locks[$token]);
    }

    /** @return resource */
    private function open(string $name)
    {
        if (!is_dir($this->directory)) {
            @mkdir($this->directory, 0700, true);
        }
        // Other users may be able to write to the directory, so the file must be private from the start.
        $path = "$this->directory/$name";
        clearstatcache();
        $mask = umask(0077);
        $file = is_link($path) ? false : @fopen($path, 'c+');
        umask($mask);
        // Only the owner can change the mode.
        return $file && ((fstat($file)['mode'] & 0077) === 0 || @chmod($path, 0600)) ? $file : throw $this->failure();
    }

    private function failure(): HoldfastException
    {
        return new HoldfastException("Cannot write sessions to $this->directory. Check the Holdfast setting \"url\".");
    }
}
