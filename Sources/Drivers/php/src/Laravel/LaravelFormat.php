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
    /** @var list<array{string, string}> The last two ciphertexts, each with its text: a save compares them. */
    private array $texts = [];
    /** @var array{string, ?array<mixed>} The last result of `decode()`, with its data. A save needs the read's. */
    private array $decoded = ['', null];

    public function __construct(public string $guard, public string $serialization, public ?Encrypter $encrypter)
    {
    }

    public function decode(string $data): ?array
    {
        if ($data !== $this->decoded[0]) {
            $this->decoded = [$data, $this->parse($data, false)];
        }
        return $this->decoded[1];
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
        return $this->encode([LinkedLogins::KEY => $ids] + $this->parse($data, true));
    }

    public function merge(string $mine, string $base, string $theirs): ?string
    {
        $decode = fn (string $data): ?array => $data === '' ? [] : $this->parse($data, true);
        [$mine, $base, $theirs] = array_map($decode, [$mine, $base, $theirs]);
        if ($mine === null || $base === null || $theirs === null) {
            return null;
        }
        // Expiring the previous request's flash data must neither remove nor prolong what has been flashed since.
        $flashed = array_diff(self::flashed($theirs), self::flashed($base));
        $renewed = (new Changes($base, $theirs))->applyTo([]);
        $isRenewed = fn (string $key, bool $isRemoval): bool
            => $isRemoval && isset($renewed[$key]) && in_array($key, self::flashed($base), true);
        $values = (new Changes($base, $mine))->without($isRenewed)->applyTo($theirs);
        $flashed = [...$flashed, ...array_intersect(self::flashed($theirs), array_keys($renewed))];
        if ($flashed !== []) {
            $values['_flash']['old'] = array_values(array_unique([...self::flashed($values), ...$flashed]));
        }
        return $this->encode($values);
    }

    public function appChanges(string $data, string $base): ?Changes
    {
        $before = $this->decode($base) ?? [];
        // Every request removes the previous one's flash data, and AuthenticateSession stores the password's hash. Any
        // new CSRF token is as good as another.
        $isRoutine = fn (string $key, bool $isRemoval): bool => in_array($key, ['_previous', '_flash', '_token'], true)
            || ($isRemoval ? in_array($key, self::flashed($before), true) : str_starts_with($key, 'password_hash_'));
        return (new Changes($before, $this->decode($data) ?? []))->without($isRoutine);
    }

    /** Laravel's Redis driver goes through the cache, which serializes the data once more. */
    public function unwrap(string $value): ?string
    {
        $data = @unserialize($value, ['allowed_classes' => false]);
        return is_string($data) ? $data : null;
    }

    public function encrypt(string $text): string
    {
        if ($this->encrypter === null) {
            return $text;
        }
        $this->remember($data = $this->encrypter->encrypt($text), $text);
        return $data;
    }

    /** Returns an empty string if the data cannot be decrypted. */
    public function decrypt(string $data): string
    {
        if ($this->encrypter === null) {
            return $data;
        }
        foreach ($this->texts as [$known, $text]) {
            if ($known === $data) {
                return $text;
            }
        }
        try {
            $text = $this->encrypter->decrypt($data);
        } catch (DecryptException) {
            return '';
        }
        $this->remember($data, $text = is_string($text) ? $text : '');
        return $text;
    }

    private function remember(string $data, string $text): void
    {
        $this->texts = [[$data, $text], ...array_slice($this->texts, 0, 1)];
    }

    /** @return ?array<mixed> */
    private function parse(string $data, bool $allowsClasses): ?array
    {
        $text = $this->decrypt($data);
        $values = $this->serialization === 'json'
            ? json_decode($text, true)
            : PhpSerializer::unserializeArray($text, $allowsClasses);
        // Laravel's keys are names, so a JSON list is not a session.
        return is_array($values) && ($values === [] || $values !== array_values($values)) ? $values : null;
    }

    /**
     * @param array<mixed> $values
     * @return list<string> The keys that the next request removes.
     */
    private static function flashed(array $values): array
    {
        return array_values((array) ($values['_flash']['old'] ?? []));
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
        $keys = array_keys($values);
        // The key ends with the hash of the guard's class name.
        foreach (preg_filter('/^login_(.+)_[0-9a-f]{40}$/D', '$1', $keys) as $index => $guard) {
            $id = $values[$keys[$index]];
            if ((is_scalar($id) || $id instanceof \Stringable) && (string) $id !== '') {
                $ids[$guard] ??= (string) $id;
            }
        }
        return $ids;
    }
}
