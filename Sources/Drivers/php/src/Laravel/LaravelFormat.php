<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\Changes;
use Holdfast\LinkedLogins;
use Holdfast\LinkingFormat;
use Holdfast\PhpSerializer;
use Illuminate\Contracts\Encryption\DecryptException;
use Illuminate\Contracts\Encryption\Encrypter;

/** @internal Laravel's session format, with the settings `session.encrypt` and `session.serialization`. */
final class LaravelFormat implements LinkingFormat
{
    public function __construct(public string $guard, public string $serialization, public ?Encrypter $encrypter)
    {
    }

    public function decode(string $data, bool $allowsClasses = false): ?array
    {
        $text = $this->decrypt($data);
        $values = $this->serialization === 'json'
            ? json_decode($text, true)
            : PhpSerializer::unserializeArray($text, $allowsClasses);
        // Laravel's keys are names, so a JSON list is not a session.
        return is_array($values) && ($values === [] || $values !== array_values($values)) ? $values : null;
    }

    public function userOf(array $values): ?string
    {
        return self::idsByGuard($values)[$this->guard] ?? null;
    }

    public function loginsOf(array $values): array
    {
        $users = [];
        foreach (self::idsByGuard($values) as $guard => $id) {
            $users[] = (new UserNames($this->guard))->inGuard((string) $guard, $id);
        }
        return $users;
    }

    public function withLinks(string $data, array $ids): string
    {
        return $this->encode([LinkedLogins::KEY => $ids] + $this->decode($data, true));
    }

    /** For the same key, the last write wins, as in Laravel's own drivers. */
    public function merge(string $mine, string $base, string $theirs): ?string
    {
        $decode = fn (string $data): ?array => $data === '' ? [] : $this->decode($data, true);
        [$mine, $base, $theirs] = array_map($decode, [$mine, $base, $theirs]);
        if ($mine === null || $base === null || $theirs === null) {
            return null;
        }
        return $this->encode((new Changes($base, $mine))->applyTo($theirs));
    }

    public function overwrites(string $mine, string $base, string $theirs): bool
    {
        $own = array_flip(['_previous', '_flash', LinkedLogins::KEY]);
        $decode = fn (string $data): array => array_diff_key($this->decode($data, true) ?? [], $own);
        // Every request removes the previous one's flash data, and AuthenticateSession stores the password's hash.
        $flashed = (array) ($this->decode($base)['_flash']['old'] ?? []);
        $isRoutine = fn (string $key, bool $isRemoval): bool
            => $isRemoval ? in_array($key, $flashed, true) : str_starts_with($key, 'password_hash_');
        return Changes::overlap($decode($mine), $decode($base), $decode($theirs), $isRoutine);
    }

    /** Laravel's Redis driver goes through the cache, which serializes the data once more. */
    public function unwrap(string $value): ?string
    {
        $data = @unserialize($value, ['allowed_classes' => false]);
        return is_string($data) ? $data : null;
    }

    public function encrypt(string $text): string
    {
        return $this->encrypter?->encrypt($text) ?? $text;
    }

    /** Returns an empty string if the data cannot be decrypted. */
    public function decrypt(string $data): string
    {
        try {
            $text = $this->encrypter?->decrypt($data) ?? $data;
            return is_string($text) ? $text : '';
        } catch (DecryptException) {
            return '';
        }
    }

    /** @param array<mixed> $values */
    private function encode(array $values): string
    {
        return $this->encrypt($this->serialization === 'json' ? json_encode($values) : serialize($values));
    }

    /**
     * @param array<mixed> $values
     * @return array<string>
     */
    private static function idsByGuard(array $values): array
    {
        $ids = [];
        foreach ($values as $key => $id) {
            // The key ends with the hash of the guard's class name.
            $isId = preg_match('/^login_(.+)_[0-9a-f]{40}$/', (string) $key, $match)
                && (is_scalar($id) || $id instanceof \Stringable) && (string) $id !== '';
            if ($isId) {
                $ids[$match[1]] ??= (string) $id;
            }
        }
        return $ids;
    }
}
