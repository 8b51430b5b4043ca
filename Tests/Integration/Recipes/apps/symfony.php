<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Recipes;

use RedisException;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\HttpFoundation\JsonResponse;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpKernel\Event\ExceptionEvent;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;

require_once 'Symfony/Bundle/FrameworkBundle/autoload.php';
require_once 'Symfony/Component/Yaml/autoload.php';
require __DIR__ . '/common.php';

final class Shop extends Kernel implements EventSubscriberInterface
{
    use MicroKernelTrait;

    public static function getSubscribedEvents(): array
    {
        return VARIANT === 'native' ? [] : ['kernel.exception' => 'onException'];
    }

    public function onException(ExceptionEvent $event): void
    {
        if ($event->getThrowable() instanceof RedisException) {
            header_remove('Set-Cookie');
            $event->setResponse(new Response('', 503));
        }
    }

    public function registerBundles(): iterable
    {
        yield new FrameworkBundle();
        foreach (VARIANT === 'native' ? eval('return [' . block(2) . '];') : [] as $class => $environments) {
            yield new $class();
        }
    }

    public function getProjectDir(): string
    {
        return RECIPE;
    }

    public function ready(): Response
    {
        return new Response();
    }

    public function cart(Request $request): Response
    {
        $request->getSession()->set('cart', $cart = withAdditions($request->getSession()->get('cart', [])));
        return new JsonResponse($cart);
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        // As in a new project.
        $session = ['storage_factory_id' => 'session.storage.factory.native'];
        $container->extension('framework', ['secret' => 'recipes', 'session' => $session]);
        $container->import(RECIPE . (VARIANT === 'native' ? '/block3' : '/block1'), 'yaml');
        if (VARIANT === 'phpredis') {
            $container->extension('framework', ['session' => ['handler_id' => null]]);
        }
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        foreach (['ready', 'cart'] as $name) {
            $routes->add($name, "/$name")->controller("kernel::$name");
        }
    }
}

$kernel = new Shop('prod', false);
$request = Request::createFromGlobals();
$kernel->terminate($request, $kernel->handle($request)->send());
