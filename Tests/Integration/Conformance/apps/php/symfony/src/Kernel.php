<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace SymfonyApp;

use Holdfast\Symfony\HoldfastBundle;
use Holdfast\Symfony\RevokingSessions;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\SecurityBundle\SecurityBundle;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;

use function Symfony\Component\DependencyInjection\Loader\Configurator\service;

final class Kernel extends BaseKernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new SecurityBundle(), new HoldfastBundle()];
    }

    public function getProjectDir(): string
    {
        return dirname(__DIR__);
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $session = str_starts_with($this->environment, 'legacy')
            ? ['storage_factory_id' => 'session.storage.factory.native', 'handler_id' => 'redis://%env(APP_URL)%/2']
            : ['storage_factory_id' => 'holdfast.storage_factory'];
        $session += str_ends_with($this->environment, '_lasting') ? ['cookie_lifetime' => 3600] : [];
        $container->extension('framework', ['secret' => 'conformance', 'session' => $session]);

        $settings = ['migrate_database' => 2, 'count_failed_logins' => true];
        foreach (array_keys(holdfastSettings()) as $name) {
            $settings[$name] = "%env(key:$name:json:HOLDFAST)%";
        }
        $container->extension('holdfast', $settings);

        $container->extension('security', [
            'providers' => ['users' => ['id' => Users::class]],
            'firewalls' => ['main' => [
                'lazy' => true,
                'custom_authenticators' => [Authenticator::class],
                'logout' => ['path' => '/logout', 'target' => '/ready'],
                'remember_me' => ['secret' => 'conformance', 'signature_properties' => ['rememberToken']],
            ]],
        ] + (self::MAJOR_VERSION === 5 ? ['enable_authenticator_manager' => true] : []));

        $services = $container->services()->defaults()->autowire();
        $services->set(Authenticator::class);
        $services->set(Users::class)
            ->tag('kernel.event_listener', ['event' => RevokingSessions::class, 'method' => 'forgetLogins']);
        $services->set(Controller::class)->public()->arg('$firewall', service('security.event_dispatcher.main'));
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->add('ready', '/ready')->controller([Controller::class, 'ready']);
        $routes->add('logout', '/logout');
        foreach (['do', 'page', 'listed'] as $name) {
            $routes->add($name, "/$name")->controller([Controller::class, 'run']);
        }
        foreach (['unlocked' => false, 'patient' => 20] as $name => $lock) {
            $routes->add($name, "/$name")->controller([Controller::class, 'run'])->defaults(['_session_lock' => $lock]);
        }
    }
}
