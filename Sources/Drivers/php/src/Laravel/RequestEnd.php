<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Illuminate\Container\Container;
use Illuminate\Foundation\Http\Events\RequestHandled;
use SessionHandlerInterface;
use WeakReference;

/** @internal Laravel never closes a session handler, and does not save the session of every request. */
final class RequestEnd
{
    /** Closes a manually registered handler after each request, so that a long-lived worker keeps no lock. */
    public static function close(SessionHandlerInterface $handler): void
    {
        if (class_exists(Container::class, false) && Container::getInstance()->bound('events')) {
            $reference = WeakReference::create($handler);
            Container::getInstance()->make('events')->listen(
                RequestHandled::class,
                static function () use ($reference): void {
                    if (Nesting::depth() === 1) {
                        $reference->get()?->close();
                    }
                }
            );
        }
    }
}
