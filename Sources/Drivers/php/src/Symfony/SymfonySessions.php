<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Holdfast\Backend\Backend;
use Holdfast\Session;
use Holdfast\Sessions;
use Holdfast\Settings;
use Holdfast\Visitor;
use LogicException;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\HttpFoundation\RequestStack;
use Symfony\Component\Security\Core\User\UserInterface;

/** The implementation of `Holdfast\Sessions` for Symfony. Users are named by their user identifier. */
final class SymfonySessions extends Sessions
{
    public function __construct(
        Backend $backend,
        Settings $settings,
        private RequestStack $requests,
        private EventDispatcherInterface $events,
    ) {
        parent::__construct($backend, $settings);
    }

    public function expireAfter(int $seconds): void
    {
        $storage = HttpSession::storageOf($this->requests->getMainRequest()) ?? throw new LogicException(
            'This request has no Holdfast session. '
            . 'Set framework.session.storage_factory_id to "holdfast.storage_factory".'
        );
        $storage->expireAfter($seconds);
    }

    protected function session(): ?Session
    {
        $storage = HttpSession::storageOf($this->requests->getMainRequest());
        $storage?->start();
        return $storage?->usedSession();
    }

    protected function visitor(): Visitor
    {
        return new Visitor($this->requests->getMainRequest()?->getClientIp());
    }

    protected function nameOf(int|string|object $user): string
    {
        return $user instanceof UserInterface ? $user->getUserIdentifier() : parent::nameOf($user);
    }

    protected function invalidateRememberTokens(string $user): void
    {
        $this->events->dispatch(new RevokingSessions($user));
    }

    /** Symfony's token providers cannot find a user's tokens, and its signed cookies depend on the app's user. */
    protected function missingHook(): ?string
    {
        $hasCookies = $this->settings->frameworkHasRememberMe || $this->settings->rememberCookies !== [];
        return $hasCookies && !$this->events->hasListeners(RevokingSessions::class)
            ? 'a listener for ' . RevokingSessions::class
            : null;
    }
}
