<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Holdfast\Backend\Address;

/** @internal Warns about options that have no effect. Their values are never logged, because they may be secret. */
final class IgnoredOptions
{
    private const ADVICE = 'To keep apps apart, set "namespace".';

    public static function inUrl(Settings $settings): void
    {
        foreach (array_keys(Address::unusedParts($settings->url)) as $part) {
            $advice = in_array($part, ['database', 'parameter "prefix"'], true) ? self::ADVICE : 'Remove it.';
            self::warn($settings, "the $part in \"url\" is ignored. $advice");
        }
    }

    /**
     * @param array<string, mixed> $values
     * @param list<string> $names The options that the framework's adapter does not use.
     */
    public static function among(Settings $settings, #[\SensitiveParameter] array $values, array $names): void
    {
        foreach (array_intersect($names, array_keys(array_filter($values))) as $name) {
            self::warn($settings, "the option \"$name\" is ignored by this driver. Remove it.");
        }
    }

    /** @param array<string, mixed> $values The options that locate the stock store, which a migration still needs. */
    public static function ofStockStore(Settings $settings, #[\SensitiveParameter] array $values): void
    {
        if (!$settings->migrate && $settings->fallback === null) {
            foreach (array_keys(array_filter($values)) as $name) {
                self::warn($settings, "the option \"$name\" is ignored. " . self::ADVICE);
            }
        }
    }

    /** Apps that share one copy of the package each get their own warning. */
    private static function warn(Settings $settings, string $message): void
    {
        $address = preg_replace('/^.*@|\?.*/s', '', $settings->url);
        $settings->logDaily($message, ($_SERVER['DOCUMENT_ROOT'] ?? '') . $address);
    }
}
