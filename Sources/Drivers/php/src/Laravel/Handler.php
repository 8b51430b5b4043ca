<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\Backend\Backend;
use Holdfast\Session;
use Holdfast\Settings;
use Holdfast\Visitor;
use SessionHandlerInterface;

/** @internal Reads and writes for the Store. Apps can also reach other sessions by id through it. */
final class Handler implements SessionHandlerInterface
{
    /** The Store's session and its current id. */
    public ?Session $session = null;
    public ?string $id = null;

    public function __construct(private Backend $backend, public Settings $settings, public LaravelFormat $format)
    {
    }

    public function newSession(Visitor $visitor): Session
    {
        $session = new Session($this->backend, $this->settings, $this->format, $visitor);
        [$session->alwaysMerges, $session->isLookup] = [true, !$visitor->isRequest];
        $session->ignoresBinding = !$visitor->isRequest && self::isJob();
        // The provider sees every request end, also under Octane, which does not count as the console.
        $session->lock->isRenewed = !app()->runningInConsole();
        return $session;
    }

    public function newLookup(): Session
    {
        // Outside the middleware, a long-lived worker may still hold the previous visitor's session.
        $viewer = LaravelSessions::openStore()?->session();
        $ip = $viewer?->visitor->ip ?? (self::isJob() || !app()->bound('request') ? null : request()->ip());
        $lookup = $this->newSession(new Visitor($ip, null, false));
        $lookup->viewer = $viewer;
        return $lookup;
    }

    public function read(#[\SensitiveParameter] string $id): string
    {
        $session = $this->sessionOf($id);
        return $session->load($id) === null ? '' : $this->format->decrypt($session->data());
    }

    public function write(#[\SensitiveParameter] string $id, string $data): bool
    {
        $session = $this->sessionOf($id);
        $session === $this->session || $session->load($id);
        // Encryption is randomized, so only the plain text shows whether anything changed.
        $isUnchanged = $session->data() !== '' && $this->format->decrypt($session->data()) === $data;
        $session->save($id, $isUnchanged ? $session->data() : $this->format->encrypt($data));
        if ($session !== $this->session && $session->isEnded()) {
            $this->settings->log('a write to another session was refused, because it has ended or is bound elsewhere.');
            return false;
        }
        return true;
    }

    public function destroy(#[\SensitiveParameter] string $id): bool
    {
        $this->sessionOf($id)->destroyOther($id);
        return true;
    }

    public function open(string $path, string $name): bool
    {
        return true;
    }

    public function close(): bool
    {
        $this->session?->release();
        return true;
    }

    public function gc(int $seconds): int
    {
        return 0;
    }

    /** Laravel binds a placeholder request in the console, and some web servers run there too. */
    private static function isJob(): bool
    {
        return app()->runningInConsole() && LaravelSessions::openStore() === null
            && (!app()->bound('request') || request()->route() === null);
    }

    private function sessionOf(string $id): Session
    {
        return $id === $this->id && $this->session !== null ? $this->session : $this->newLookup();
    }
}
