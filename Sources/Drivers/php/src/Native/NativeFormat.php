<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Native;

use Holdfast\Format;
use Holdfast\PhpSerializer;

/** @internal The format of PHP's session extension. Objects are not instantiated, because PHP decodes the data again. */
final class NativeFormat implements Format
{
    /** @param bool $isOpaque Whether another layer encodes the data, so that it cannot be checked. */
    public function __construct(private ?string $userKey, private bool $isOpaque = false)
    {
    }

    public function decode(string $data): ?array
    {
        return $this->isOpaque ? [] : PhpSerializer::decode($data, false);
    }

    public function userOf(array $values): ?string
    {
        $user = $this->userKey === null ? null : $values[$this->userKey] ?? null;
        $name = is_int($user) || is_string($user) || $user instanceof \Stringable ? (string) $user : '';
        return $name === '' ? null : $name;
    }

    public function unwrap(string $value): ?string
    {
        return $value;
    }
}
