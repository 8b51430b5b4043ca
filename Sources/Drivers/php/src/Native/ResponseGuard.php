<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Native;

use Holdfast\Exception\SessionLimitException;
use Holdfast\Exception\UnavailableException;
use Holdfast\Settings;
use Holdfast\SharedCaches;
use Throwable;

/**
 * PHP writes the session after the page's output. This class holds the output back, so that a failed write can still
 * change the status, and answers an outage with 503 and a rejected login with 409.
 *
 * At the end of a request, PHP runs the shutdown functions, then the destructors, and then the callbacks of output
 * buffers. The first two may change the session, so a buffer's callback saves it.
 *
 * @internal
 */
final class ResponseGuard
{
    /** Larger responses are sent in chunks, so that a download does not fill the memory. */
    private const BUFFER_BYTES = 1 << 20;

    private static bool $isBuffering = false;

    /** Buffers the output from now on, and handles the package's uncaught exceptions. */
    public static function install(Settings $settings): void
    {
        self::buffer($settings);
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
    }

    /** Covers an app that has no such buffer at the end, because it removed it or did not call `install()`. */
    public static function protectEnd(Settings $settings): void
    {
        self::$isBuffering || Cookie::keepPrivateWhenSent();
        // Registering during shutdown puts this after the app's own shutdown functions.
        register_shutdown_function('register_shutdown_function', static function () use ($settings): void {
            session_status() === PHP_SESSION_ACTIVE && self::buffer($settings);
        });
    }

    private static function buffer(Settings $settings): void
    {
        $callback = static fn (string $output, int $phase): string => self::pass($output, $phase, $settings);
        self::$isBuffering = self::$isBuffering || ob_start($callback, self::BUFFER_BYTES);
    }

    private static function pass(string $output, int $phase, Settings $settings): string
    {
        if ($phase & PHP_OUTPUT_HANDLER_FINAL) {
            self::$isBuffering = false;
            if (Caller::isEngine()) {
                $output = self::save($settings) ?? $output;
            } else {
                // Only an app that removes the buffer needs this, which replaces the app's own header callback.
                Cookie::keepPrivateWhenSent();
            }
        }
        headers_sent() || Cookie::keepPrivate();
        return $output;
    }

    /** Returns the body that replaces the page if the save fails. */
    private static function save(Settings $settings): ?string
    {
        try {
            session_write_close();
            return null;
        } catch (Throwable $error) {
            $body = headers_sent() ? null : self::prepareErrorPage($error);
            if (!$error instanceof UnavailableException && !$error instanceof SessionLimitException) {
                $settings->log('the session could not be saved: ' . $error->getMessage());
            }
            return $body;
        }
    }

    private static function respond(Throwable $error): void
    {
        if (headers_sent()) {
            return;
        }
        for ($level = ob_get_level(); $level > 0; $level--) {
            @ob_end_clean();
        }
        echo self::prepareErrorPage($error);
    }

    /** Sets the status and the headers, and returns the body. */
    private static function prepareErrorPage(Throwable $error): string
    {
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
        return "$message\n";
    }
}
