<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Holdfast\Backend\Backend;
use Holdfast\Backend\Backends;
use Holdfast\IgnoredOptions;
use Holdfast\Lifetime;
use Holdfast\PhpSerializer;
use Holdfast\Session;
use Holdfast\Settings;
use Holdfast\Visitor;
use InvalidArgumentException;
use Psr\Log\LoggerInterface;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\RequestStack;
use Symfony\Component\HttpFoundation\Session\Storage\MetadataBag;
use Symfony\Component\HttpFoundation\Session\Storage\SessionStorageFactoryInterface;
use WeakMap;

/** The service `holdfast.storage_factory`, for the option `framework.session.storage_factory_id`. */
final class StorageFactory implements SessionStorageFactoryInterface
{
    /** The route default that takes the lock (true, or its own wait in seconds), or neither that nor a turn (false). */
    private const LOCK_ATTRIBUTE = '_session_lock';
    /** With Symfony's default of 0, the time of last use would turn every read into a write. */
    private const METADATA_THRESHOLD_SECONDS = 60;

    /** @internal Also true in a terminate listener, where the request stack is already empty. */
    public bool $isServing = false;
    /** @internal Nothing would release a lock or turn before a streamed body has ended. */
    public bool $hasResponded = false;
    /** @var WeakMap<Storage, true> */
    private WeakMap $storages;

    /** @param array<string, mixed> $options The options of `framework.session`. */
    public function __construct(
        private Backend $backend,
        public Settings $settings,
        private RequestStack $requests,
        private array $options,
        private string $metadataKey,
        private int|string $metadataThreshold,
    ) {
        $this->storages = new WeakMap();
    }

    /**
     * @internal
     * @param array<string, mixed> $values
     * @param array<string, mixed> $options The options of `framework.session`.
     */
    public static function settings(
        #[\SensitiveParameter] array $values,
        array $options,
        ?LoggerInterface $logger,
        ?EventDispatcherInterface $events = null,
        bool $hasRememberMe = false,
        bool $hasHandler = false,
    ): Settings {
        $settings = new Settings($values);
        $settings->migratePrefix ??= 'sf_s';
        $settings->logger ??= $logger === null ? null : static fn (string $message) => $logger->error($message);
        $settings->frameworkHasRememberMe = $hasRememberMe || $events?->hasListeners(RevokingSessions::class);
        $unused = ['guard', 'user_key', 'guest_ids', 'client_ip', 'on_revoke', 'revoke_closed_accounts'];
        IgnoredOptions::among($settings, $values, $unused);
        IgnoredOptions::among($settings, $options, ['sid_length', 'sid_bits_per_character']);
        IgnoredOptions::ofStockStore($settings, ['handler_id' => $hasHandler]);
        return $settings;
    }

    /** @internal The bundle's listener needs the backend before Symfony can log an exception. */
    public static function backend(#[\SensitiveParameter] Settings $settings): Backend
    {
        try {
            return Backends::open($settings);
        } catch (InvalidArgumentException $error) {
            $settings->log($error->getMessage());
            throw $error;
        }
    }

    public function createStorage(?Request $request): Storage
    {
        if (!PhpSerializer::isSupported()) {
            throw new InvalidArgumentException('Holdfast needs session.serialize_handler = php or php_serialize.');
        }
        $storage = new Storage(
            fn (): Session => $this->newSession(),
            $this->options['name'] ?? session_name(),
            new MetadataBag($this->metadataKey, (int) $this->metadataThreshold ?: self::METADATA_THRESHOLD_SECONDS),
            isset($this->options['cookie_lifetime']) ? (int) $this->options['cookie_lifetime'] : null,
        );
        $this->storages[$storage] = true;
        return $storage;
    }

    /** @internal */
    public function visitor(): Visitor
    {
        $request = $this->requests->getMainRequest();
        return new Visitor($request?->getClientIp(), $request?->headers->get('User-Agent'), $request !== null);
    }

    /** @internal Symfony 5.4 keeps one session object for all requests of a worker. */
    public function reset(): void
    {
        $this->isServing = $this->hasResponded = false;
        foreach ($this->storages as $storage => $_) {
            $storage->reset();
        }
    }

    private function newSession(): Session
    {
        $format = new SymfonyFormat($this->metadataKey);
        $session = new Session($this->backend, $this->settings, $format, $this->visitor());
        $session->useLifetime(Lifetime::ofPhp($this->settings, $this->options));
        [$session->alwaysMerges, $session->isLookup] = [true, !$session->visitor->isRequest];
        $session->ignoresBinding = $session->isLookup && !$this->isServing;
        $request = $this->requests->getMainRequest();
        if ($request !== null) {
            $name = $request->attributes->get('_route');
            $path = rawurldecode($request->getPathInfo());
            $session->lock->serve($request->getMethod(), $path, is_string($name) ? "/$name" : null);
        }
        $choice = $this->hasResponded ? false : $request?->attributes->get(self::LOCK_ATTRIBUTE);
        if ($choice !== null) {
            $session->lock->choose($choice !== false, is_bool($choice) ? null : Settings::waitSeconds($choice)
                ?? throw new InvalidArgumentException('"_session_lock" must be true, false, or 0 to 3600 seconds.'));
        }
        return $session;
    }
}
