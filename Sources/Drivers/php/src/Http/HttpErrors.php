<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Http;

use Holdfast\Exception\ConnectionException;
use Holdfast\Exception\SessionBusyException;
use Holdfast\Exception\UnavailableException;
use Symfony\Component\HttpKernel\Exception\HttpExceptionInterface;

/** @internal What the exception handlers of a Laravel or Symfony app receive. */
final class HttpErrors
{
    /**
     * The result keeps the error's class, so the app's handler for that class runs, and any other handler finds status
     * 503. It has only the public message, because the frameworks show that of an HTTP exception.
     */
    public static function from(UnavailableException $error): UnavailableException
    {
        $text = $error::PUBLIC_MESSAGE;
        return match (true) {
            $error instanceof SessionBusyException
                => new class ($text) extends SessionBusyException implements HttpExceptionInterface {
                    use ServiceUnavailable;
                },
            $error instanceof ConnectionException
                => new class ($text) extends ConnectionException implements HttpExceptionInterface {
                    use ServiceUnavailable;
                },
            default => new class ($text) extends UnavailableException implements HttpExceptionInterface {
                use ServiceUnavailable;
            },
        };
    }
}
