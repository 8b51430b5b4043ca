<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace BenchmarkApp;

use Holdfast\Symfony\HoldfastBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\SecurityBundle\SecurityBundle;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;
use Symfony\Component\Security\Core\User\UserInterface;
use SymfonyApp\Authenticator;
use SymfonyApp\Users;

final class Kernel extends BaseKernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        yield new FrameworkBundle();
        yield new SecurityBundle();
        if (!IS_STOCK) {
            yield new HoldfastBundle();
        }
    }

    public function getProjectDir(): string
    {
        return getenv('APP_DIRECTORY');
    }

    public function show(Request $request, ?UserInterface $user): Response
    {
        $session = $request->getSession();
        return new Response(render($session->get(...), $session->set(...), $user?->getUserIdentifier()));
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $session = ['storage_factory_id' => 'holdfast.storage_factory'];
        if (IS_STOCK) {
            $session = [
                'storage_factory_id' => 'session.storage.factory.native',
                'handler_id' => 'redis://' . ADDRESS . '?persistent=1',
                'metadata_update_threshold' => 300,
            ];
        } else {
            $container->extension('holdfast', ['url' => ADDRESS, 'namespace' => 'symfony']);
        }
        $container->extension('framework', ['secret' => 'benchmark', 'session' => $session]);
        $container->extension('security', [
            'enable_authenticator_manager' => true,
            'providers' => ['users' => ['id' => Users::class]],
            'firewalls' => ['main' => ['custom_authenticators' => [Authenticator::class]]],
        ]);
        $container->services()->set(Users::class)->set(Authenticator::class);
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        foreach (['guest', 'save', 'login', 'read'] as $page) {
            $routes->add($page, "/$page")->controller('kernel::show');
        }
    }
}
