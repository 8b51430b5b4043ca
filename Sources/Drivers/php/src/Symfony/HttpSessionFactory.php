<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Closure;
use Symfony\Component\HttpFoundation\Session\SessionFactoryInterface;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;

/** @internal Replaces the service `session.factory`, because Symfony's session does not tell its storage of clear(). */
final class HttpSessionFactory implements SessionFactoryInterface
{
    private Closure $usageReporter;

    public function __construct(
        private StorageFactory $storages,
        callable $usageReporter,
        private ?TokenStorageInterface $tokens,
    ) {
        $this->usageReporter = Closure::fromCallable($usageReporter);
    }

    public function createSession(): HttpSession
    {
        return new HttpSession($this->storages->createStorage(null), $this->tokens, $this->usageReporter);
    }
}
