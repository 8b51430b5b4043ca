<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Native;

use Holdfast\Exception\HoldfastException;
use Holdfast\Exception\SessionLimitException;
use Holdfast\Exception\UnavailableException;
use Holdfast\Settings;
use Holdfast\SharedCaches;
use Throwable;

/**
 * PHP writes the session after the page's output. This class holds the output back, so that a failed write can still
 * change the status, and answers an outage with 503 and a rejected login with 409.
 *
 * @internal
 */
final class ResponseGuard
{
    /** Larger responses are sent in chunks, so that a download does not fill the memory. */
    private const BUFFER_BYTES = 1 << 20;

    private static bool $isInstalled = false;

    public static function isInstalled(): bool
    {
        return self::$isInstalled;
    }

    public static function install(Settings $settings): void
    {
        self::$isInstalled = true;
        ob_start(static fn (string $output, int $phase) => self::pass($output, $phase), self::BUFFER_BYTES);
        $previous = set_exception_handler(static function (Throwable $error) use (&$previous): void {
            if ($error instanceof UnavailableException || $error instanceof SessionLimitException && !$previous) {
                self::respond($error);
            } elseif ($previous !== null) {
                if ($error instanceof SessionLimitException && !headers_sent()) {
                    http_response_code(409);
                    SharedCaches::excludeCurrent();
                }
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
                if (!$error instanceof UnavailableException && !$error instanceof SessionLimitException) {
                    $settings->log('the session could not be saved: ' . $error->getMessage());
                }
                self::respond($error);
            }
        });
    }

    private static function pass(string $output, int $phase): string
    {
        headers_sent() || Cookie::keepPrivate();
        if ($phase & PHP_OUTPUT_HANDLER_FINAL && !Caller::isEngine()) {
            // Only an app that removes the buffer needs this, which replaces the app's own header callback.
            Cookie::keepPrivateWhenSent();
        }
        return $output;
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
        [$status, $message] = match (true) {
            $error instanceof UnavailableException => [503, $error::PUBLIC_MESSAGE],
            $error instanceof SessionLimitException => [409, $error::PUBLIC_MESSAGE],
            default => [500, 'Your changes could not be saved.'],
        };
        header('Content-Type: text/plain; charset=utf-8', true, $status);
        header('Cache-Control: no-store');
        SharedCaches::excludeCurrent();
        if ($status === 503) {
            header('Retry-After: ' . UnavailableException::RETRY_AFTER_SECONDS);
        }
        echo "$message\n";
    }
}
