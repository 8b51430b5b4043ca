<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Native;

use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\UnavailableException;
use Holdfast\Settings;
use Throwable;

/**
 * PHP writes the session after the page's output. This class holds the output back, so that a failed write can still
 * change the status, and answers an outage with 503.
 *
 * @internal
 */
final class ResponseGuard
{
    /** Larger responses are sent in chunks, so that a download does not fill the memory. */
    private const BUFFER_BYTES = 1 << 20;

    public static function install(Settings $settings): void
    {
        ob_start(null, self::BUFFER_BYTES);
        $previous = set_exception_handler(static function (Throwable $error) use (&$previous): void {
            if ($error instanceof UnavailableException) {
                self::respond($error);
            } elseif ($previous !== null) {
                $previous($error);
            } else {
                set_exception_handler(null);
                throw $error;
            }
        });
        // Registering during shutdown puts the write after the app's own shutdown functions.
        register_shutdown_function('register_shutdown_function', static function () use ($settings): void {
            try {
                session_write_close();
            } catch (HoldfastException $error) {
                if (!$error instanceof UnavailableException) {
                    $settings->log('the session could not be saved: ' . $error->getMessage());
                }
                self::respond($error);
            }
        });
    }

    private static function respond(HoldfastException $error): void
    {
        if (headers_sent()) {
            return;
        }
        for ($level = ob_get_level(); $level > 0; $level--) {
            @ob_end_clean();
        }
        foreach (['Location', 'Content-Length', 'Content-Encoding', 'Content-Disposition'] as $name) {
            header_remove($name);
        }
        $isOutage = $error instanceof UnavailableException;
        header('Content-Type: text/plain; charset=utf-8', true, $isOutage ? 503 : 500);
        if ($isOutage) {
            header('Retry-After: ' . UnavailableException::RETRY_AFTER_SECONDS);
        }
        echo $isOutage ? UnavailableException::PUBLIC_MESSAGE : 'Your changes could not be saved.', "\n";
    }
}
