<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpFoundation\Session\Attribute\AttributeBag;
use Symfony\Component\HttpFoundation\Session\Session;
use SymfonyApp\Controller;
use SymfonyApp\Kernel;

require getenv('APP_DIRECTORY') . '/symfony/autoload.php';

// The usage index is internal to Symfony.
const NOT_COMPARED = ['__construct', 'getUsageIndex'];

/** The driver stores the firewall's token at the login, and Symfony with the response. */
function attributes(iterable $values): array
{
    return array_diff_key(is_array($values) ? $values : iterator_to_array($values), ['_security_main' => 0]);
}

/** Reads another session, and returns to the visitor's own. */
function lookUp(Session $session, string $id): array
{
    $session->save();
    $own = $session->getId();
    $session->setId($id);
    $values = attributes($session);
    $session->save();
    $session->setId($own);
    return $values;
}

/** @return array<string, Closure> */
function operations(Session $session, Request $request, Kernel $kernel): array
{
    $step = function (string ...$step) use ($request, $kernel): string {
        $request->query->set('steps', json_encode([$step]));
        ob_start();
        $kernel->getContainer()->get(Controller::class)->run($request)->sendContent();
        return ob_get_clean();
    };
    // The firewall is lazy, and restores a token that the app removes only if it has read it before.
    $step('user');
    return [
        'set' => fn ($key, $value) => $session->set($key, $value),
        'set nested' => fn ($key, $value) => $session->set('tree', [$key => [$value]] + $session->get('tree', [])),
        'has get' => fn ($key, $value) => [$session->has($key), $session->get($key, $value)],
        'remove' => fn ($key) => $session->remove($key),
        'replace' => fn ($key, $value) => $session->replace([$key => $value]),
        'all count getIterator' => fn () => [count($session) === count($session->all()), attributes($session)],
        'isEmpty' => fn () => $session->isEmpty() === !array_filter([
            $session->all(), $session->getFlashBag()->peekAll(), $session->getBag('extra')->all(),
        ]),
        'getFlashBag' => fn ($key, $value) => $session->getFlashBag()->add($key, $value),
        'read the flashes' => fn () => $session->getFlashBag()->all(),
        'registerBag getBag' => fn ($key, $value) => $session->getBag('extra')->set($key, $value),
        'save isStarted start' => fn () => [$session->save(), $session->isStarted(), $session->start()],
        'getName setName' => fn () => [$session->save(), $name = $session->getName(), $session->setName($name)],
        'migrate' => fn ($key, $value) => $session->migrate((bool) $value),
        'getMetadataBag' => fn () => [$session->migrate(true), $session->getMetadataBag()->getLifetime()],
        'clear' => fn () => [$session->clear(), mayDiffer('clear-logs-out', $step('user')), $step('login', 'next')],
        'invalidate' => fn () => [$session->invalidate(), mayDiffer('clear-logs-out', $step('user')), $step('logout')],
        'log in' => fn ($key) => $step('login', $key === 'a' ? '0' : "user $key"),
        'log out' => fn () => $step('logout'),
        'user' => fn () => $step('user'),
        'copy' => fn ($key, $value) => (clone $session)->set($key, $value),
        'sub-request' => fn ($key, $value) => $kernel->handle($request->duplicate(null, null, [
            '_controller' => fn (Request $inner) => new Response($inner->getSession()->set($key, $value)),
        ]), Kernel::SUB_REQUEST)->getStatusCode(),
        'getId setId' => fn () => lookUp($session, bin2hex(random_bytes(16))),
        'look up the old id' => function () use ($session): void {
            $old = $session->getId();
            $session->migrate();
            mayDiffer('old-id', lookUp($session, $old) !== []);
        },
    ];
}

// The previous release lacks some settings.
if (QUERY['driver'] === 'previous') {
    $_ENV['HOLDFAST'] = json_encode(NEWER_SETTINGS + holdfastSettings());
}
$kernel = new Kernel((QUERY['driver'] === 'stock' ? 'legacy' : QUERY['driver']) . '_lasting', false);
$request = Request::createFromGlobals();
$request->attributes->set('_controller', function () use ($request, $kernel): Response {
    ($session = $request->getSession())->isStarted() && $session->save();
    ($bag = new AttributeBag('_extra'))->setName('extra');
    $session->registerBag($bag);
    return new Response(perform(
        operations($session, $request, $kernel),
        fn () => [attributes($session), $session->getFlashBag()->peekAll(), $bag->all()],
        array_diff(get_class_methods(Session::class), NOT_COMPARED)
    ));
});
$kernel->terminate($request, $kernel->handle($request)->send());
