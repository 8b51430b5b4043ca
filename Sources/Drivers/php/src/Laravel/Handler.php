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
    /** Laravel's own drivers do not lock, and the changes of a request that stops waiting are merged. */
    private const LOCK_WAIT_SECONDS = 60;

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
        // The provider sees every request end, also under Octane, which does not count as the console.
        $session->lock->isRenewed = !app()->runningInConsole();
        $session->lock->waitSeconds = self::LOCK_WAIT_SECONDS;
        return $session;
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

    private function sessionOf(string $id): Session
    {
        if ($id === $this->id && $this->session !== null) {
            return $this->session;
        }
        $lookup = $this->newSession(new Visitor($this->session?->visitor->ip, null, false));
        $lookup->ignoresBinding = !app()->bound('request') || !in_array($id, request()->cookies->all(), true);
        return $lookup;
    }
}
