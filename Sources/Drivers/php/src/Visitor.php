<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** The client of the current request, as it appears in device lists. */
final class Visitor
{
    public ?string $ip;
    private string $userAgent;

    /** @param bool $isRequest False in a console command or a job, which has no address to bind a login to. */
    public function __construct(?string $ip = null, ?string $userAgent = null, public bool $isRequest = true)
    {
        $this->ip = filter_var($ip, FILTER_VALIDATE_IP) ?: null;
        $this->userAgent = $userAgent ?? '';
    }

    /**
     * Returns the value of the `META` option.
     *
     * @param bool $hasRememberMe Describes the app, and tells `holdfast sessions logout` that a cookie can undo it.
     */
    public function meta(bool $hasRememberMe): string
    {
        // The header may hold any bytes. Encoding it replaces those that are not UTF-8.
        $text = json_decode(json_encode(substr($this->userAgent, 0, 1024), JSON_INVALID_UTF8_SUBSTITUTE));
        preg_match('/^.{0,256}/su', $text, $start);
        $meta = ['userAgent' => $start[0]] + ($hasRememberMe ? ['remember_me' => true] : []);
        return json_encode($meta, JSON_UNESCAPED_SLASHES | JSON_UNESCAPED_UNICODE);
    }
}
