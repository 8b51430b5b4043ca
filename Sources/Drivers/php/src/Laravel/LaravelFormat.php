<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\Format;
use Holdfast\PhpSerializer;
use Illuminate\Contracts\Encryption\DecryptException;
use Illuminate\Contracts\Encryption\Encrypter;

/** @internal Laravel's session format, with the settings `session.encrypt` and `session.serialization`. */
final class LaravelFormat implements Format
{
    public function __construct(public string $guard, public string $serialization, private ?Encrypter $encrypter)
    {
    }

    public function decode(string $data): ?array
    {
        $text = $this->decrypt($data);
        $values = $this->serialization === 'json'
            ? json_decode($text, true)
            : PhpSerializer::unserializeArray($text, false);
        // Laravel's keys are names, so a JSON list is not a session.
        return is_array($values) && ($values === [] || $values !== array_values($values)) ? $values : null;
    }

    public function userOf(array $values): ?string
    {
        // The key ends with the hash of the guard's class name.
        $keys = preg_grep('/^login_' . preg_quote($this->guard, '/') . '_[0-9a-f]{40}$/', array_keys($values));
        $user = $keys === [] ? null : $values[current($keys)];
        $name = is_scalar($user) || $user instanceof \Stringable ? (string) $user : '';
        return $name === '' ? null : $name;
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
}
