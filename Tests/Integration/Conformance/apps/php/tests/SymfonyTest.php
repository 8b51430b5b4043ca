<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Exception\RememberMeException;
use Holdfast\Exception\SessionBusyException;
use Holdfast\Settings;
use Holdfast\Symfony\HoldfastExtension;
use Holdfast\Symfony\KernelListener;
use Holdfast\Symfony\StorageFactory;
use Holdfast\Symfony\SymfonyFormat;
use Holdfast\Symfony\SymfonySessions;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\RequestStack;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpFoundation\Session\Session;
use Symfony\Component\HttpFoundation\StreamedResponse;
use Symfony\Component\HttpKernel\Event\RequestEvent;
use Symfony\Component\HttpKernel\Exception\HttpExceptionInterface;
use Symfony\Component\Security\Core\Authentication\Token\UsernamePasswordToken;

require __DIR__ . '/support.php';
require getenv('APP_DIRECTORY') . '/symfony/autoload.php';

/** One kernel serves all requests, as in a long-lived worker. */
function get(?string $id, string $path): object
{
    static $kernel;
    $kernel ??= new SymfonyApp\Kernel('prod', false);
    $request = Request::create($path, 'GET', [], $id === null ? [] : ['PHPSESSID' => $id]);
    ob_start();
    $response = $kernel->handle($request);
    $response instanceof StreamedResponse && $response->sendContent();
    $results = json_decode(ob_get_clean());
    $kernel->terminate($request, $response);
    $cookie = current(array_filter($response->headers->getCookies(), fn ($each) => $each->getName() === 'PHPSESSID'));
    return (object) [
        'status' => $response->getStatusCode(), 'results' => $results, 'cookie' => $cookie,
        'id' => $cookie ? $cookie->getValue() : null,
    ];
}

function steps(?string $id, array ...$steps): object
{
    return get($id, '/do?steps=' . urlencode(json_encode($steps)));
}

/** Serves the request with a kernel of its own, which has these settings and perhaps a listener for its response. */
function handleWith(array $settings, Request $request, ?Closure $onResponse = null): Response
{
    [$original, $_ENV['HOLDFAST']] = [$_ENV['HOLDFAST'], json_encode($settings + holdfastSettings())];
    ob_start();
    try {
        ($kernel = new SymfonyApp\Kernel('prod', false))->boot();
        $onResponse && $kernel->getContainer()->get('event_dispatcher')->addListener('kernel.response', $onResponse);
        return $kernel->handle($request);
    } finally {
        ob_end_clean();
        $_ENV['HOLDFAST'] = $original;
    }
}

/** Serves a page that a listener makes public, and that tells Symfony to leave its cache headers unchanged. */
function publicPage(array $settings, array $server = []): Response
{
    $query = ['steps' => '[["set", "a", "1"]]'];
    $request = Request::create('/do', 'GET', $query, ['PHPSESSID' => newName()], [], $server);
    return handleWith($settings, $request, fn ($event) => $event
        ->getResponse()->setSharedMaxAge(60)->headers->set('Symfony-Session-NoAutoCacheControl', 'true'));
}

runTests([
    'the cookie has safe attributes' => function (): void {
        foreach (['https' => true, 'http' => false] as $protocol => $isSecure) {
            [$cookie] = publicPage([], ['HTTP_X_FORWARDED_PROTO' => $protocol])->headers->getCookies();
            same([$isSecure, true, 'lax'], [$cookie->isSecure(), $cookie->isHttpOnly(), $cookie->getSameSite()]);
        }
    },
    'a listener cannot make a cookie or an outage public' => function (): void {
        foreach ([200 => getenv('APP_URL'), 503 => getenv('APP_GATES') . '/missing'] as $status => $url) {
            $response = publicPage(['url' => $url]);
            same([$status, 'private'], [$response->getStatusCode(), $response->headers->get('Cache-Control')]);
        }
    },
    'a worker keeps its visitors apart' => function (): void {
        $users = [newName(), newName()];
        $ids = array_map(fn (string $user) => steps(null, ['login', $user])->id, $users);
        foreach ([0, 0, 1, 0, 1] as $index) {
            foreach (['/do', '/listed'] as $path) {
                $results = get($ids[$index], "$path?steps=" . urlencode('[["user"]]'))->results;
                same([[$users[$index]], false], [$results, isLocked($ids[$index])]);
            }
        }
        same([null], steps(null, ['user'])->results);
    },
    'a streamed body that reads the session neither takes nor keeps the lock' => function (): void {
        $id = steps(null, ['set', 'a', '1'])->id;
        $kernel = new SymfonyApp\Kernel('prod', false);
        // The last request shows that a worker locks again after a stream.
        foreach ([true, false, true] as $controllerReads) {
            $seen = new ArrayObject();
            $request = Request::create('/', 'GET', [], ['PHPSESSID' => $id]);
            $read = fn () => $seen->append([$request->getSession()->get('a'), isLocked($id)]);
            $request->attributes->add(['_session_lock' => true, '_controller' => fn () => [
                $controllerReads && $read(), new StreamedResponse($read),
            ][1]]);
            ($response = $kernel->handle($request))->sendContent();
            $kernel->terminate($request, $response);
            same([...($controllerReads ? [['1', true]] : []), ['1', false]], (array) $seen);
        }
    },
    'an authenticator and the logout path work' => function (): void {
        $user = newName();
        $id = get(null, "/ready?user=$user&password=right")->id;
        same($user, command('SESSION.GET', $id)[2]);
        same(false, get($id, "/ready?user=$user&password=right")->cookie);
        same([true, null], [get($id, '/logout')->cookie->isCleared(), command('SESSION.GET', $id)]);
    },
    'a login issues one id, and a later rotation another' => function (): void {
        foreach (['GET REGENERATE SET' => [], 'GET REGENERATE REGENERATE SET' => [['rotate']]] as $expected => $later) {
            $old = steps(null, ['set', 'a', '1'])->id;
            same($expected, commandsOf(function (string $path) use ($old, $later): void {
                $query = ['steps' => json_encode([['login', $user = newName()], ...$later])];
                $response = handleWith(['url' => $path], Request::create('/do', 'GET', $query, ['PHPSESSID' => $old]));
                $id = $response->headers->getCookies()[0]->getValue();
                same([null, $user], [command('SESSION.GET', $old), command('SESSION.GET', $id)[2]]);
            }));
        }
    },
    'ignored options are logged' => function (): void {
        [$container, $log] = [new ContainerBuilder(), new ArrayObject()];
        $container->setParameter('session.storage.options', ['sid_length' => 48]);
        $container->setAlias('session.storage.factory', 'holdfast.storage_factory');
        $container->setAlias('session.handler', 'app.handler');
        $container->register('session.factory')->setArguments([null, null, null]);
        (new HoldfastExtension())->load([['user_key' => 'id', 'logger' => [$log, 'append']]], $container);
        (new HoldfastExtension())->process($container);
        $container->get(Settings::class);
        same(['user_key', 'sid_length', 'handler_id'], quotedNames($log));
    },
    'a failed login is counted' => function (): void {
        same(401, get(null, '/ready?password=wrong&user=' . $user = newName())->status);
        same([2], steps(null, ['loginFailed', $user])->results);
    },
    'an early save does not undo a logout everywhere' => function (): void {
        $id = steps(null, ['login', $user = newName()])->id;
        $response = steps($id, ['user'], ['save'], ['logoutEverywhere', $user], ['rotate']);
        same([200, false, []], [$response->status, $response->cookie, command('SESSION.LIST', $user)[1]]);
    },
    'invalidate() does not carry the login into a new session' => function (): void {
        $id = steps(null, ['login', $user = newName()])->id;
        $id = steps($id, ['user'], ['invalidate'], ['set', 'a', '1'])->id;
        same([[null, '1'], []], [steps($id, ['user'], ['get', 'a'])->results, command('SESSION.LIST', $user)[1]]);
    },
    'a failed write carries the new id' => function (): void {
        $id = steps(null, ['login', $user = newName()])->id;
        $response = steps($id, ['rotate'], ['set', 'a', oversized()]);
        same([500, [$user]], [$response->status, steps($response->id, ['user'])->results]);
    },
    'the cookie follows the lifetime of its session' => function (): void {
        $response = steps(null, ['set', 'a', '1'], ['expire', 14 * 86400]);
        foreach ([$response, steps($response->id, ['rotate'])] as $each) {
            same(14.0, round($each->cookie->getMaxAge() / 86400));
        }
    },
    'a token that the app stores is a login' => function (): void {
        $token = serialize(new UsernamePasswordToken(new SymfonyApp\User($user = newName()), 'other', ['ROLE_USER']));
        $old = steps(null, ['set', 'a', '1'])->id;
        $id = steps($old, ['set', '_security_other', $token])->id;
        same([null, $user], [command('SESSION.GET', $old), command('SESSION.GET', $id)[2]]);
        steps($id, ['delete', '_security_other']);
        same([], command('SESSION.LIST', $user)[1]);
    },
    "a session that Symfony's native storage has encoded is readable" => function (): void {
        $meta = ['u' => time(), 'c' => time(), 'l' => 0];
        $data = '_sf2_attributes|' . serialize(['a' => '1']) . '_sf2_meta|' . serialize($meta);
        $id = command('SESSION.CREATE', $data)[0];
        same(['1', null], steps($id, ['get', 'a'], ['set', 'b', '2'])->results);
        same(['1', '2'], steps($id, ['get', 'a'], ['get', 'b'])->results);
    },
    'a token whose user class no longer exists can be removed' => function (): void {
        $token = serialize(new UsernamePasswordToken(new SymfonyApp\User($user = newName()), 'other', ['ROLE_USER']));
        $bag = ['_security_other' => str_replace('SymfonyApp\User', 'SymfonyApp\Gone', $token)];
        $id = command('SESSION.CREATE', '_sf2_attributes|' . serialize($bag), 'USER', $user)[0];
        same([200, null], [steps($id, ['delete', '_security_other'])->status, command('SESSION.GET', $id)]);
    },
    'an object that no longer fits its class makes the session unreadable' => function (): void {
        $data = '_sf2_attributes|a:1:{s:1:"a";O:6:"UserId":1:{s:4:"text";a:0:{}}}';
        $response = steps($id = command('SESSION.CREATE', $data)[0], ['get', 'a']);
        same([200, [null], $data], [$response->status, $response->results, command('SESSION.GET', $id)[0]]);
    },
    'the login of every firewall can be revoked' => function (): void {
        foreach ([0, 1] as $revoked) {
            $users = [newName(), newName()];
            $token = serialize(new UsernamePasswordToken(new SymfonyApp\User($users[1]), 'other', ['ROLE_USER']));
            $id = steps(steps(null, ['login', $users[0]])->id, ['set', '_security_other', $token])->id;
            same([$users[0]], steps($id, ['user'])->results);
            same(1, command('SESSION.LOGOUTALL', $users[$revoked])[0]);
            same([null, null], steps($id, ['user'], ['get', '_security_other'])->results);
        }
    },
    'a login on a second firewall does not hide the first user from a logout everywhere' => function (): void {
        $token = serialize(new UsernamePasswordToken(new SymfonyApp\User($user = newName()), 'other', ['ROLE_USER']));
        $steps = [['login', newName()], ['logoutEverywhere', $user]];
        foreach ([$steps, array_reverse($steps)] as $order) {
            $id = steps(steps(null, ['set', '_security_other', $token])->id, ['get', 'a'], ...$order)->id;
            same([null], steps($id, ['get', '_security_other'])->results);
        }
    },
    'an unhandled exception stores all changes' => function (): void {
        $response = steps(null, ['set', 'a', '1'], ['fail']);
        same([500, ['1']], [$response->status, steps($response->id, ['get', 'a'])->results]);
    },
    'a request that has lost its lock keeps the changes to other keys' => function (): void {
        $bag = fn (array $values): string => '_sf2_attributes|' . serialize($values);
        $id = command('SESSION.CREATE', $bag(['a' => 1]))[0];
        $settings = new Settings(['lock' => true]);
        $slow = new Holdfast\Session(backend(), $settings, new SymfonyFormat(), new Holdfast\Visitor());
        $slow->load($id);
        command('SESSION.SET', $id, $bag(['a' => 1, 'quick' => 1]));
        $slow->save($id, $bag(['slow' => 1]));
        same($bag(['quick' => 1, 'slow' => 1]), command('SESSION.GET', $id)[0]);
    },
    'a revocation accepts a user object, and fails with remember-me but no listener' => function (): void {
        $id = steps(null, ['login', $user = newName()])->id;
        $settings = StorageFactory::settings([], [], null, hasRememberMe: true);
        $sessions = new SymfonySessions(backend(), $settings, new RequestStack(), new EventDispatcher());
        $message = thrown(RememberMeException::class, fn () => $sessions->logoutEverywhere(new SymfonyApp\User($user)));
        same([true, null], [str_contains($message, 'RevokingSessions'), command('SESSION.GET', $id)]);
    },
    "the bundle finds the firewall's remember_me" => function (): void {
        ($kernel = new SymfonyApp\Kernel('prod', false))->boot();
        $sessions = (fn () => $this->sessions)->call($kernel->getContainer()->get(SymfonyApp\Controller::class));
        same(true, (fn () => $this->settings->frameworkHasRememberMe)->call($sessions));
    },
    'a listener for revocations means that the app has remember-me cookies' => function (): void {
        $events = new EventDispatcher();
        same(false, StorageFactory::settings([], [], null, $events)->hasRememberMe());
        $events->addListener(Holdfast\Symfony\RevokingSessions::class, fn () => null);
        same(true, StorageFactory::settings([], [], null, $events)->hasRememberMe());
    },
    'a job reads a bound session, but a terminate listener does not' => function (): void {
        $id = command('SESSION.CREATE', '_sf2_attributes|' . serialize(['a' => 1]), 'BIND', '192.0.2.1')[0];
        $factory = new StorageFactory(backend(), new Settings(), new RequestStack(), [], '_sf2_meta', 0);
        $read = function () use ($factory, $id): ?int {
            ($session = new Session($factory->createStorage(null)))->setId($id);
            return $session->get('a');
        };
        ($events = new EventDispatcher())->addSubscriber(new KernelListener([], $factory));
        same(1, $read());
        $kernel = new SymfonyApp\Kernel('prod', false);
        $events->dispatch(new RequestEvent($kernel, new Request(), $kernel::MAIN_REQUEST), 'kernel.request');
        same(null, $read());
    },
    'a service is the fallback, and the login of every firewall is indexed' => function (): void {
        $token = fn (string $user) => serialize(new UsernamePasswordToken(new SymfonyApp\User($user), 'main', ['R']));
        [$id, $users] = [newName(), [newName(), newName()]];
        $bag = ['_security_main' => $token($users[0]), '_security_other' => $token($users[1])];
        $container = new ContainerBuilder();
        $container->setParameter('session.storage.options', []);
        $container->set('old', fallback([$id => '_sf2_attributes|' . serialize($bag)]));
        (new HoldfastExtension())->load([['fallback' => 'old', 'since' => time()]], $container);
        $settings = $container->get(Settings::class);
        $factory = new StorageFactory(backend(), $settings, new RequestStack(), [], '_sf2_meta', 0);
        ($session = new Session($factory->createStorage(null)))->setId($id);
        same($bag, $session->all());
        same([1, 1], array_map(fn (string $user) => count(backend()->sessionsOf($user)), $users));
    },
    'a rejected login gives 409' => function (): void {
        steps(null, ['login', $user = newName()]);
        $request = Request::create("/ready?user=$user&password=right");
        same(409, handleWith(['limit' => 1, 'limit_policy' => 'reject'], $request)->getStatusCode());
    },
    'the bundle needs a namespace' => function (): void {
        $container = new ContainerBuilder();
        $container->setParameter('session.storage.options', []);
        (new HoldfastExtension())->load([['url' => 'memory://']], $container);
        $message = thrown(InvalidArgumentException::class, fn () => $container->get(Holdfast\Backend\Backend::class));
        same(true, str_contains($message, '"namespace"'));
    },
    'equal changes to any bag conflict, except for those that Symfony makes itself' => function (): void {
        $cases = [
            ['_sf2_attributes', ['n' => 1], ['n' => 2], true],
            ['_extra', ['n' => 1], ['n' => 2], true],
            ['_symfony_flashes', [], ['notice' => ['saved']], true],
            ['_symfony_flashes', ['notice' => ['saved']], [], false],
            ['_sf2_attributes', ['_security_main' => 'old'], ['_security_main' => 'new'], false],
            ['_sf2_meta', ['u' => 1], ['u' => 2], false],
        ];
        foreach ($cases as [$bag, $before, $after, $expected]) {
            [$base, $changed] = ["$bag|" . serialize($before), "$bag|" . serialize($after)];
            $changes = (new SymfonyFormat())->appChanges($changed, $base);
            same([$bag => $expected], [$bag => $changes->conflict($changes, false) !== null]);
        }
    },
    "the framework's lifetimes apply" => function (): void {
        $requests = new RequestStack();
        $requests->push(Request::create('/'));
        foreach ([399 * 24 => [], 1 => ['gc_maxlifetime' => 3600]] as $hours => $options) {
            $options += ['cookie_lifetime' => 399 * 86400];
            $settings = StorageFactory::settings([], $options, null);
            $factory = new StorageFactory(backend(), $settings, $requests, $options, '_sf2_meta', 0);
            ($session = new Session($factory->createStorage(null)))->set('a', 1);
            $session->save();
            same([(float) $hours, 399.0], timeLeft($session->getId()));
        }
    },
    "the app's listener for a busy session goes first, and a general one still sees a 503" => function (): void {
        $id = steps(null, ['set', 'a', '1'])->id;
        $listeners = [
            [429, fn (Throwable $error) => $error instanceof SessionBusyException ? 429 : null],
            [503, fn (Throwable $error) => null],
            [503, fn (Throwable $error) => $error instanceof HttpExceptionInterface ? $error->getStatusCode() : 500],
        ];
        $pages = [
            [0, fn ($session) => $session->get('a')],
            // Twig wraps the exceptions of a template.
            [0, fn ($session) => throw new Exception('', 0, new SessionBusyException('secret'))],
            // This page fails at its save.
            [false, fn ($session) => [$session->set('a', newName()), command('SESSION.SET', $id, '_sf2_attributes|'
                . serialize(['a' => newName()]))]],
        ];
        foreach ($listeners as [$status, $listener]) {
            foreach ($pages as [$lock, $page]) {
                $token = $lock === 0 ? command('SESSION.LOCK', $id)[0] : null;
                ($kernel = new SymfonyApp\Kernel('prod', false))->boot();
                $kernel->getContainer()->get('event_dispatcher')->addListener('kernel.exception', fn ($event)
                    => ($own = $listener($event->getThrowable())) && $event->setResponse(new Response('', $own)));
                $request = Request::create('/', 'GET', [], ['PHPSESSID' => $id]);
                $controller = fn () => [$page($request->getSession()), new Response()][1];
                $request->attributes->add(['_session_lock' => $lock, '_controller' => $controller]);
                $response = $kernel->handle($request);
                $token === null || command('SESSION.UNLOCK', $id, $token);
                same([$status, []], [$response->getStatusCode(), $response->headers->getCookies()]);
            }
        }
    },
]);
