<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** @internal A session's timeouts in seconds, from the driver's settings or else from the app's own. */
final class Lifetime
{
    /** The longest time that the daemon accepts. */
    public const MAX = 3650 * 86400;
    private const DEFAULT_IDLE = 7200;
    private const DEFAULT_ABSOLUTE = 30 * 86400;
    /** PHP's default for `session.gc_maxlifetime`. */
    private const STOCK_GC = 1440;
    /** A read extends a session only once a minute. */
    private const TOLERANCE = 120;
    /** Keeps a long session from needing a new deadline at every request. */
    private const HEADROOM = 86400;

    /** The idle timeout of a session for which no request has set its own. */
    public int $idle;

    /** @param int $cookie The cookie's lifetime, or 0 if it ends with the browser. */
    public function __construct(private Settings $settings, ?int $serverSide = null, private int $cookie = 0)
    {
        $this->idle = min(self::MAX, $settings->idle ?? $serverSide ?? ($cookie > 0 ? $cookie : self::DEFAULT_IDLE));
    }

    /** @param array<string, mixed> $options Options that take precedence over PHP's `session.*` settings. */
    public static function ofPhp(Settings $settings, array $options = []): self
    {
        $configured = (int) ini_get('session.gc_maxlifetime');
        $seconds = (int) ($options['gc_maxlifetime'] ?? ($configured === self::STOCK_GC ? 0 : $configured));
        $cookie = (int) ($options['cookie_lifetime'] ?? ini_get('session.cookie_lifetime'));
        return new self($settings, $seconds > 0 ? $seconds : null, $cookie);
    }

    /** @return array<string, list<int>> The options of a new session or a login. */
    public function options(int $idle): array
    {
        $absolute = $this->settings->absolute ?? max(self::DEFAULT_ABSOLUTE, $idle, $this->cookie);
        return ['IDLE' => [min(self::MAX, $idle)], 'ABSOLUTE' => [min(self::MAX, $absolute)]];
    }

    /** Returns the absolute lifetime from now for a renewed cookie, or null if the app has set a fixed one. */
    public function renewal(int $idle): ?int
    {
        return $this->settings->absolute === null
            ? min(self::MAX, max(self::DEFAULT_ABSOLUTE, max($idle, $this->cookie) + self::HEADROOM))
            : null;
    }

    /** Whether a session with this TTL after a read has another idle timeout, or is near the default deadline. */
    public function isOutdated(int $idle, int $ttl): bool
    {
        return $ttl > $idle + self::TOLERANCE || $this->settings->absolute === null && $ttl < $idle - self::TOLERANCE;
    }
}
