<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Holdfast\CookieDefaults;
use Holdfast\Exception\SessionLimitException;
use Holdfast\Exception\UnavailableException;
use Holdfast\Http\HttpErrors;
use Holdfast\SharedCaches;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\HttpFoundation\Cookie;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpKernel\Event\ExceptionEvent;
use Symfony\Component\HttpKernel\Event\RequestEvent;
use Symfony\Component\HttpKernel\Event\ResponseEvent;
use Symfony\Component\HttpKernel\Event\TerminateEvent;
use Symfony\Component\HttpKernel\Exception\ConflictHttpException;
use Symfony\Component\HttpKernel\KernelEvents;

/** @internal Gives the package's errors their statuses, and makes the response's cookie agree with what is stored. */
final class KernelListener implements EventSubscriberInterface
{
    /** Marks a request that gets one of the package's error pages. */
    private const FAILED_ATTRIBUTE = '_holdfast_failed';

    /** @param array<string, mixed> $options The options of `framework.session`. */
    public function __construct(private array $options, private StorageFactory $storages)
    {
    }

    public static function getSubscribedEvents(): array
    {
        return [
            KernelEvents::REQUEST => ['onRequest', 4096],
            // A rejected login goes to the app's own listeners first. Symfony renders the error page at -128.
            KernelEvents::EXCEPTION => [['onException', 256], ['onRejection', -64]],
            // Symfony saves the session and sets its cookie at -1000.
            KernelEvents::RESPONSE => ['onResponse', -1001],
            KernelEvents::TERMINATE => ['onTerminate', -1000],
        ];
    }

    public function onRequest(RequestEvent $event): void
    {
        $this->storages->hasResponded = $this->storages->hasResponded && !$event->isMainRequest();
        $this->storages->isServing = true;
    }

    public function onException(ExceptionEvent $event): void
    {
        $storage = HttpSession::storageOf($event->getRequest(), true);
        if ($storage?->usedSession()?->hasFailed()) {
            $storage->abandon();
        }
        // Twig wraps the exceptions of a template.
        for ($error = $event->getThrowable(); $error !== null; $error = $error->getPrevious()) {
            if ($error instanceof UnavailableException) {
                $event->getRequest()->attributes->set(self::FAILED_ATTRIBUTE, true);
                $event->setThrowable(HttpErrors::from($error));
            }
        }
    }

    public function onRejection(ExceptionEvent $event): void
    {
        if ($event->getThrowable() instanceof SessionLimitException) {
            $event->getRequest()->attributes->set(self::FAILED_ATTRIBUTE, true);
            $event->setThrowable(new ConflictHttpException(SessionLimitException::PUBLIC_MESSAGE));
        }
    }

    public function onResponse(ResponseEvent $event): void
    {
        if ($event->getRequest()->attributes->has(self::FAILED_ATTRIBUTE)) {
            SharedCaches::exclude($event->getResponse());
        }
        $this->storages->hasResponded = $this->storages->hasResponded || $event->isMainRequest();
        $storage = $event->isMainRequest() ? HttpSession::storageOf($event->getRequest(), true) : null;
        $session = $storage?->usedSession();
        if ($session === null) {
            return;
        }
        $session->release();
        $session->lock->locks = false;
        [$request, $headers, $name] = [$event->getRequest(), $event->getResponse()->headers, $storage->getName()];
        foreach ($headers->getCookies() as $cookie) {
            if ($cookie->getName() === $name) {
                $headers->removeCookie($name, $cookie->getPath(), $cookie->getDomain());
            }
        }
        $id = $session->id();
        $hasChanged = $id === null
            ? $storage->wasDestroyed
            : $id !== ($request->cookies->all()[$name] ?? null) || $storage->hasNewLifetime;
        if ($hasChanged && ($this->options['use_cookies'] ?? true)) {
            $headers->setCookie($this->cookie($request, $name, $id, $storage->lifetime()));
            SharedCaches::exclude($event->getResponse());
        }
    }

    /** A streamed response or a terminate listener may have started the session again. */
    public function onTerminate(TerminateEvent $event): void
    {
        HttpSession::storageOf($event->getRequest(), true)?->save();
    }

    /** Without an id, the cookie is a deletion. */
    private function cookie(Request $request, string $name, ?string $id, ?int $lifetime): Cookie
    {
        $hasDefaults = $this->storages->settings->cookieDefaults;
        $isHttps = $request->isSecure()
            || $hasDefaults && CookieDefaults::isForwardedHttps($request->headers->get('X-Forwarded-Proto'));
        $defaults = ($hasDefaults ? CookieDefaults::forPhp($isHttps) : []) + session_get_cookie_params();
        $option = fn (string $key): mixed => $this->options["cookie_$key"] ?? $defaults[$key];
        $lifetime ??= (int) $option('lifetime');
        return Cookie::create(
            $name,
            $id,
            $id === null ? 1 : ($lifetime > 0 ? time() + $lifetime : 0),
            $option('path'),
            $option('domain') ?: null,
            $option('secure') === 'auto' ? $isHttps : (bool) $option('secure'),
            (bool) $option('httponly'),
            false,
            $option('samesite') ?: null,
        );
    }
}
