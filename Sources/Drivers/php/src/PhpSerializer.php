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
    private const TOKEN = '/\G(?:N;|[bid]:[^;]*;|[rR]:\d{1,9};|[sEOC]:(\d{1,10}):"|a:\d+:\{|\})/';
    /**
     * A plain value contains no `Serializable` object and no string above 9,999 bytes, so PCRE can find its end in one
     * call. PCRE cannot count, so each digit of a length consumes its own share of the text.
     */
    private const PLAIN_VALUE = '(?: [sE]:(?&text)"; | [bid]:[^;]*+; | N; | [rR]:\d{1,9}; | (?&container) )';
    private const DEFINITIONS = '(?(DEFINE)
        (?<container> (?: a: | O:(?&text)": ) \d++:\{ ' . self::PLAIN_VALUE . '*+ \} )
        (?<text> (?&ones) | (?&tens) | (?&hundreds) | (?&thousands) )
        (?<ones> 0:" | 1:". | 2:".{2} | 3:".{3} | 4:".{4} | 5:".{5} | 6:".{6} | 7:".{7} | 8:".{8} | 9:".{9} )
        (?<tens> 0(?&ones) | 1(?&ones).{10} | 2(?&ones).{20} | 3(?&ones).{30} | 4(?&ones).{40}
            | 5(?&ones).{50} | 6(?&ones).{60} | 7(?&ones).{70} | 8(?&ones).{80} | 9(?&ones).{90} )
        (?<hundreds> 0(?&tens) | 1(?&tens).{100} | 2(?&tens).{200} | 3(?&tens).{300} | 4(?&tens).{400}
            | 5(?&tens).{500} | 6(?&tens).{600} | 7(?&tens).{700} | 8(?&tens).{800} | 9(?&tens).{900} )
        (?<thousands> 1(?&hundreds).{1000} | 2(?&hundreds).{2000} | 3(?&hundreds).{3000}
            | 4(?&hundreds).{4000} | 5(?&hundreds).{5000} | 6(?&hundreds).{6000}
            | 7(?&hundreds).{7000} | 8(?&hundreds).{8000} | 9(?&hundreds).{9000} )
    )';
    private const PLAIN_VALUES = '/\G' . self::PLAIN_VALUE . '*+' . self::DEFINITIONS . '/sx';
    private const PLAIN_MEMBER = '/\G([^|]*+)\|\K' . self::PLAIN_VALUE . self::DEFINITIONS . '/sx';
    private const REFERENCE = '/[sEO]:(?&text)(*SKIP)(*FAIL) | ([rR]):(\d+);' . self::DEFINITIONS . '/sx';
    /** A container that is not plain is scanned again at each of its levels. */
    private const SCAN_DEPTH_MAX = 8;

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
        [$parts, $offset] = [[], strpos($array, '{') + 1];
        foreach (array_keys($values) as $key) {
            $offset += strlen(serialize($key));
            array_push($parts, "$key|", self::copyValue($array, $offset, -1));
        }
        return implode($parts);
    }

    /** Whether `session.serialize_handler` names a format that this class knows. */
    public static function isSupported(): bool
    {
        return in_array(ini_get('session.serialize_handler'), ['php', 'php_serialize'], true);
    }

    private static function wrap(string $data): ?string
    {
        for ([$parts, $offset, $hasReferences] = [[], 0, self::mayHaveReferences($data)];;) {
            preg_match_all(self::PLAIN_MEMBER, $data, $members, PREG_SET_ORDER, $offset);
            foreach ($members as [$value, $key]) {
                array_push($parts, serialize($key), $hasReferences ? self::renumber($value, 1) : $value);
                $offset += strlen($key) + 1 + strlen($value);
            }
            if ($offset >= strlen($data)) {
                return implode(['a:' . count($parts) / 2 . ':{', ...$parts, '}']);
            }
            $end = strpos($data, '|', $offset);
            if ($end === false) {
                return null;
            }
            [$key, $offset] = [substr($data, $offset, $end - $offset), $end + 1];
            $value = self::copyValue($data, $offset, 1);
            if ($value === null) {
                return null;
            }
            array_push($parts, serialize($key), $value);
        }
    }

    /**
     * Returns the serialized value at the offset, and advances the offset.
     *
     * @param ?int $shift Is added to back references. With null, each becomes an array that holds its number.
     */
    private static function copyValue(string $data, int &$offset, ?int $shift): ?string
    {
        [$copy, $depth, $scans] = ['', 0, true];
        do {
            if ($scans && $depth > 0 && $depth <= self::SCAN_DEPTH_MAX) {
                // Beyond PCRE's limits, the rest is read token by token.
                $scans = preg_match(self::PLAIN_VALUES, $data, $plain, 0, $offset) === 1;
                $copy .= self::renumber($plain[0] ?? '', $shift);
                $offset += strlen($plain[0] ?? '');
            }
            if (!preg_match(self::TOKEN, $data, $token, 0, $offset)) {
                return null;
            }
            [$start, $type] = [$offset, $token[0][0]];
            $offset += strlen($token[0]) + (int) ($token[1] ?? 0);
            if ($type === 's' || $type === 'E') {
                $offset += strlen('";');
            } elseif ($type === 'O' || $type === 'C') {
                if (!preg_match('/\G":(\d{1,10}):\{/', $data, $header, 0, $offset)) {
                    return null;
                }
                $offset += strlen($header[0]) + ($type === 'C' ? (int) $header[1] + 1 : 0);
            }
            $depth += ['a' => 1, 'O' => 1, '}' => -1][$type] ?? 0;
            $text = substr($data, $start, $offset - $start);
            $copy .= $type === 'r' || $type === 'R' ? self::renumber($text, $shift) : $text;
        } while ($depth > 0);
        return $copy;
    }

    /** Shifts the back references in plain values, as `copyValue()` describes. */
    private static function renumber(string $values, ?int $shift): string
    {
        if (!self::mayHaveReferences($values)) {
            return $values;
        }
        $replace = static fn (array $match): string
            => $shift === null ? serialize([$match[2]]) : "$match[1]:" . ((int) $match[2] + $shift) . ';';
        return preg_replace_callback(self::REFERENCE, $replace, $values)
            ?? throw new \RuntimeException('Cannot convert the session data: ' . preg_last_error_msg());
    }

    private static function mayHaveReferences(string $data): bool
    {
        return preg_match('/[rR]:\d/', $data) !== 0;
    }
}
