<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Holdfast\Backend\Backend;
use Holdfast\Sessions;
use Holdfast\Settings;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\ContainerInterface;
use Symfony\Component\DependencyInjection\Extension\Extension;
use Symfony\Component\DependencyInjection\Reference;

/** @internal Registers the services. Settings validates the configuration, after environment variables are resolved. */
final class HoldfastExtension extends Extension implements CompilerPassInterface
{
    private const STORAGE_FACTORY = 'holdfast.storage_factory';
    private const OPTIONS = '%session.storage.options%';
    /** The second form is that of Symfony 5.4 without the authenticator manager. */
    private const REMEMBER_ME_SERVICES
        = '/^security\.(authenticator\.remember_me|authentication\.listener\.rememberme)\./';

    public function load(array $configs, ContainerBuilder $container): void
    {
        [$settings, $backend] = [new Reference(Settings::class), new Reference(Backend::class)];
        $requests = new Reference('request_stack');
        $values = array_replace([], ...$configs);
        if (is_string($values['fallback'] ?? null)) {
            $values['fallback'] = new Reference($values['fallback']);
        }
        $container->register(Settings::class, Settings::class)
            ->setFactory([StorageFactory::class, 'settings'])
            ->setArguments([$values, self::OPTIONS, self::optional('logger'), self::optional('event_dispatcher')]);
        $container->register(Backend::class, Backend::class)
            ->setFactory([StorageFactory::class, 'backend'])
            ->setArguments([$settings]);
        $container->register(self::STORAGE_FACTORY, StorageFactory::class)
            ->setArguments([
                $backend, $settings, $requests, self::OPTIONS,
                '%session.metadata.storage_key%', '%session.metadata.update_threshold%',
            ])
            ->addTag('kernel.reset', ['method' => 'reset']);
        $container->register(Sessions::class, SymfonySessions::class)
            ->setArguments([$backend, $settings, $requests, new Reference('event_dispatcher')]);
        $container->register(KernelListener::class, KernelListener::class)
            ->setArguments([self::OPTIONS, new Reference(self::STORAGE_FACTORY)])
            ->addTag('kernel.event_subscriber');
        $container->register(SecurityListener::class, SecurityListener::class)
            ->setArguments([$settings, new Reference(Sessions::class), self::tokens()])
            ->addTag('kernel.event_subscriber');
    }

    public function process(ContainerBuilder $container): void
    {
        $rememberMe = preg_grep(self::REMEMBER_ME_SERVICES, array_keys($container->getDefinitions()));
        $container->getDefinition(Settings::class)->addArgument($rememberMe !== []);
        $alias = 'session.storage.factory';
        if ($container->hasAlias($alias) && (string) $container->getAlias($alias) === self::STORAGE_FACTORY) {
            $handler = $container->hasAlias('session.handler') ? $container->getAlias('session.handler') : null;
            $container->getDefinition(Settings::class)
                ->addArgument($handler !== null && !str_starts_with((string) $handler, 'session.handler.native'));
            $factory = $container->getDefinition('session.factory');
            $factory->setClass(HttpSessionFactory::class)
                ->setArguments([new Reference(self::STORAGE_FACTORY), $factory->getArgument(2), self::tokens()]);
        }
    }

    private static function tokens(): Reference
    {
        return self::optional('security.untracked_token_storage');
    }

    private static function optional(string $service): Reference
    {
        return new Reference($service, ContainerInterface::NULL_ON_INVALID_REFERENCE);
    }
}
