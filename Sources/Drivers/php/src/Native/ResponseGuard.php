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
 * At the end of a request, PHP runs the shutdown functions, then the destructors, and then the callbacks of output
 * buffers. The first two may change the session, so a buffer's callback saves it.
 *
 * @internal
 */
final class ResponseGuard
{
    /** More output is sent without waiting for the save, so that a download does not fill the memory. */
    private const BUFFER_BYTES = 1 << 20;

    private static bool $isBuffering = false;
    private static ?Handler $handler = null;
    private static ?Settings $settings = null;
    private static bool $overridesApp = false;

    /** Buffers the output from now on, unless it is an event stream, and handles the package's uncaught exceptions. */
    public static function install(): void
    {
        self::isEventStream() || self::buffer();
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

    /** For an app that does not know the package's exceptions: a failure decides the status, even if it was caught. */
    public static function overrideApp(): void
    {
        self::$overridesApp = true;
        // flush() sends the headers without calling the buffer.
        self::watchHeaders();
    }

    /** Covers an app that has no such buffer at the end, because it removed it or did not call `install()`. */
    public static function protectEnd(Settings $settings, Handler $handler): void
    {
        [self::$settings, self::$handler] = [$settings, $handler];
        self::$isBuffering || self::watchHeaders();
        // Registering during shutdown puts this after the app's own shutdown functions.
        register_shutdown_function('register_shutdown_function', static function (): void {
            session_status() === PHP_SESSION_ACTIVE && self::buffer();
        });
    }

    /** PHP keeps only the last such callback, so this replaces the app's own. */
    private static function watchHeaders(): void
    {
        // The autoloader may be gone when the callback runs.
        array_map('class_exists', [Cookie::class, SharedCaches::class]);
        headers_sent() || header_register_callback(static fn () => self::finishHeaders());
    }

    private static function finishHeaders(): void
    {
        try {
            session_status() === PHP_SESSION_ACTIVE && self::$handler?->announceUserChange();
            $failure = self::overridingFailure();
        } catch (HoldfastException $failure) {
            // The save throws it again.
        }
        $failure === null || self::setStatus($failure);
        Cookie::keepPrivate();
    }

    private static function overridingFailure(): ?Throwable
    {
        return self::$overridesApp ? self::$handler?->failure() : null;
    }

    /** Takes the place of a plain buffer, such as PHP's `output_buffering`, so that `ob_flush()` goes as far as before. */
    private static function buffer(): void
    {
        if (self::$isBuffering) {
            return;
        }
        $top = ob_get_status();
        $replaces = ($top['name'] ?? null) === 'default output handler'
            && ($top['flags'] & PHP_OUTPUT_HANDLER_STDFLAGS) === PHP_OUTPUT_HANDLER_STDFLAGS;
        $earlier = $replaces ? ob_get_clean() : '';
        // A buffer without a limit may be capturing output that must not be sent.
        $chunkBytes = $replaces && $top['chunk_size'] === 0 ? 0 : self::BUFFER_BYTES;
        $callback = static fn (string $output, int $phase): string => self::pass($output, $phase);
        self::$isBuffering = ob_start($callback, $chunkBytes);
        echo $earlier;
    }

    private static function pass(string $output, int $phase): string
    {
        if ($phase & PHP_OUTPUT_HANDLER_FINAL) {
            self::$isBuffering = false;
            // Otherwise, the app has removed the buffer.
            Caller::isEngine() ? $output = self::save() ?? $output : self::watchHeaders();
        }
        headers_sent() || $phase & PHP_OUTPUT_HANDLER_CLEAN || self::finishHeaders();
        return $output;
    }

    /** `flush()` does not empty a buffer. Most apps set the type later, so the header of `EventSource` also counts. */
    private static function isEventStream(): bool
    {
        return ($_SERVER['HTTP_ACCEPT'] ?? null) === 'text/event-stream'
            || preg_grep('~^Content-Type:\s*text/event-stream~i', headers_list()) !== [];
    }

    /** Returns the body that replaces the page if the session has failed. */
    private static function save(): ?string
    {
        try {
            session_write_close();
            $error = self::overridingFailure();
        } catch (Throwable $error) {
            // It is reported below.
        }
        if ($error !== null && !$error instanceof UnavailableException && !$error instanceof SessionLimitException) {
            self::$settings?->log('the session could not be saved: ' . $error->getMessage());
        }
        return $error === null || headers_sent() ? null : self::prepareErrorPage($error);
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
        foreach (['Content-Length', 'Content-Encoding', 'Content-Disposition'] as $name) {
            header_remove($name);
        }
        header('Content-Type: text/plain; charset=utf-8');
        return (self::setStatus($error) === 500 ? 'Your changes could not be saved.' : $error::PUBLIC_MESSAGE) . "\n";
    }

    private static function setStatus(Throwable $error): int
    {
        $status = match (true) {
            $error instanceof UnavailableException => 503,
            $error instanceof SessionLimitException => 409,
            default => 500,
        };
        header_remove('Location');
        header('Cache-Control: no-store', true, $status);
        SharedCaches::excludeCurrent();
        if ($status === 503) {
            header('Retry-After: ' . UnavailableException::RETRY_AFTER_SECONDS);
        }
        return $status;
    }
}
