<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/**
 * Reads and writes the formats `php` and `php_serialize` of `session.serialize_handler`.
 *
 * PHP's own session_decode() is not an option: it needs an active session and destroys it if the data is invalid.
 * The format `php` is a serialized array without its header, so its back references are lower by one.
 *
 * @internal
 */
final class PhpSerializer
{
    private const TOKEN = '/\G(?:N;|[bid]:[^;]*;|([rR]):(\d{1,9});|([sEOC]):(\d{1,10}):"|a:\d+:\{|\})/';

    /** @return ?array<mixed> Null if the data is invalid. */
    public static function decode(string $data, bool $allowsClasses): ?array
    {
        $array = ini_get('session.serialize_handler') === 'php_serialize' && $data !== '' ? $data : self::wrap($data);
        $values = $array === null ? null : self::unserializeArray($array, $allowsClasses);
        if ($values === null && !$allowsClasses && preg_match('/;C:\d+:"/', $array ?? '')) {
            // Back references count the values inside a `Serializable` object, which only its class can read.
            $offset = 0;
            return self::unserializeArray(self::copyValue($array, $offset, null) ?? '', false);
        }
        return $values;
    }

    /** @return ?array<mixed> Null unless the data is a serialized array. */
    public static function unserializeArray(string $data, bool $allowsClasses): ?array
    {
        // The @ operator would still call the app's error handler.
        set_error_handler(static fn (): bool => true);
        try {
            $values = unserialize($data, ['allowed_classes' => $allowsClasses]);
        } catch (\Throwable) {
            // An object no longer fits its class.
            return null;
        } finally {
            restore_error_handler();
        }
        return is_array($values) ? $values : null;
    }

    /** @param array<string, mixed> $values */
    public static function encode(array $values): string
    {
        $array = serialize($values);
        if (ini_get('session.serialize_handler') === 'php_serialize') {
            return $array;
        }
        [$data, $offset] = ['', strpos($array, '{') + 1];
        foreach (array_keys($values) as $key) {
            $offset += strlen(serialize($key));
            $data .= "$key|" . self::copyValue($array, $offset, -1);
        }
        return $data;
    }

    /** Whether `session.serialize_handler` names a format that this class knows. */
    public static function isSupported(): bool
    {
        return in_array(ini_get('session.serialize_handler'), ['php', 'php_serialize'], true);
    }

    private static function wrap(string $data): ?string
    {
        for ([$members, $count, $offset] = ['', 0, 0]; $offset < strlen($data); $count++) {
            $end = strpos($data, '|', $offset);
            if ($end === false) {
                return null;
            }
            $members .= serialize(substr($data, $offset, $end - $offset));
            $offset = $end + 1;
            $value = self::copyValue($data, $offset, 1);
            if ($value === null) {
                return null;
            }
            $members .= $value;
        }
        return "a:$count:{" . $members . '}';
    }

    /**
     * Returns the serialized value at the offset, and advances the offset.
     *
     * @param ?int $shift Is added to back references. With null, each becomes an array that holds its number.
     */
    private static function copyValue(string $data, int &$offset, ?int $shift): ?string
    {
        [$copy, $depth] = ['', 0];
        do {
            if (!preg_match(self::TOKEN, $data, $token, 0, $offset)) {
                return null;
            }
            [$start, $type] = [$offset, $token[0][0]];
            $offset += strlen($token[0]) + (int) ($token[4] ?? 0);
            if ($type === 's' || $type === 'E') {
                $offset += strlen('";');
            } elseif ($type === 'O' || $type === 'C') {
                if (!preg_match('/\G":(\d{1,10}):\{/', $data, $header, 0, $offset)) {
                    return null;
                }
                $offset += strlen($header[0]) + ($type === 'C' ? (int) $header[1] + 1 : 0);
            }
            $depth += ['a' => 1, 'O' => 1, '}' => -1][$type] ?? 0;
            $copy .= match (true) {
                $type !== 'r' && $type !== 'R' => substr($data, $start, $offset - $start),
                $shift === null => serialize([$token[2]]),
                default => "$type:" . ((int) $token[2] + $shift) . ';',
            };
        } while ($depth > 0);
        return $copy;
    }
}
