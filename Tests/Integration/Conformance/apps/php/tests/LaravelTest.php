<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Holdfast\Backend\Address;
use Holdfast\Backend\Connection;
use Holdfast\Exception\ConnectionException;
use Holdfast\Exception\SessionBusyException;
use Holdfast\Exception\UnavailableException;
use Holdfast\LinkedLogins;
use Holdfast\Sessions;
use Holdfast\Settings;
use Illuminate\Auth\Events;
use Illuminate\Container\Container;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Http\Request;
use Illuminate\Session\NullSessionHandler;
use Illuminate\Support\Facades\Auth;

require __DIR__ . '/laravel.php';

runTests([
    'a worker keeps its visitors apart' => function (): void {
        [$worker, $users] = [worker(), [newName(), newName()]];
        $ids = array_map(fn (string $user) => logIn($worker, $user), $users);
        foreach ([0, 0, 1, 0, 1] as $index) {
            $response = $worker($ids[$index], fn () => Auth::id());
            same([$users[$index], $ids[$index]], [$response->result, $response->id]);
        }
        same(null, $worker(null, fn () => Auth::id())->result);
    },
    'a request that never saves releases its lock' => function (): void {
        $id = logIn(worker(), newName());
        $worker = worker(LOCKING, fn (Container $app) => skipSaving($app));
        same([true, false], [$worker($id, fn () => isLocked($id))->result, isLocked($id)]);
    },
    'an encrypted session is written only if it changed' => function (): void {
        $id = logIn($worker = worker(['session.encrypt' => true]), $user = newName());
        [$data, $version] = command('SESSION.GET', $id);
        $worker($id, fn () => Auth::id());
        same([false, $version], [str_contains($data, $user), command('SESSION.GET', $id)[1]]);
    },
    'a login issues one id, unless the app has seen that id and replaces it' => function (): void {
        $pages = [
            ['GET REGENERATE SET', fn () => null],
            ['GET REGENERATE SET', fn ($session) => $session->regenerate()],
            ['GET REGENERATE REGENERATE SET', fn ($session) => [$session->getId(), $session->regenerate()][0]],
        ];
        foreach ($pages as [$expected, $page]) {
            $old = worker()(null, fn ($session) => $session->put('a', 1))->id;
            same($expected, commandsOf(function (string $path) use ($old, $page): void {
                $user = newName();
                $response = worker(['holdfast.url' => $path])($old, fn ($session)
                    => [Auth::loginUsingId($user), $page($session)][1]);
                same([null, $user], [command('SESSION.GET', $old), command('SESSION.GET', $response->id)[2]]);
                same(false, $response->result === $response->id);
            }));
        }
    },
    'a login that fails before its event is not stored under the old id' => function (): void {
        $old = worker()(null, fn ($session) => $session->put('a', 1))->id;
        $worker = worker([], function (Container $app): void {
            $app['events']->forget(Events\Login::class);
            $app['events']->listen(Events\Login::class, fn () => throw new Exception());
        });
        $user = newName();
        $response = $worker($old, fn () => Auth::loginUsingId($user));
        same([500, null], [$response->status, command('SESSION.GET', $old)]);
        same($user, command('SESSION.GET', $response->id)[2]);
    },
    'a request decrypts its session once' => function (): void {
        $encrypter = new class (random_bytes(16)) extends Illuminate\Encryption\Encrypter {
            public int $decryptions = 0;

            public function decrypt($payload, $unserialize = true): mixed
            {
                $this->decryptions++;
                return parent::decrypt($payload, $unserialize);
            }
        };
        $worker = fn () => worker(['session.encrypt' => true], fn ($app) => $app->instance('encrypter', $encrypter));
        $id = $worker()(null, fn ($session) => $session->put('n', 1))->id;
        same([2, 1], [$worker()($id, fn ($session) => $session->increment('n'))->result, $encrypter->decryptions]);
    },
    'a failed write carries the new id' => function (): void {
        $id = logIn($worker = worker(), $user = newName());
        $response = $worker($id, fn ($session) => [$session->regenerate(), $session->put('a', oversized())]);
        same([500, $user], [$response->status, $worker($response->id, fn () => Auth::id())->result]);
    },
    'restarting a saved session does not undo a logout everywhere' => function (): void {
        $response = ($worker = worker())(logIn($worker, $user = newName()), fn ($session) => [
            $session->save(), command('SESSION.LOGOUTALL', $user), $session->start(), $session->regenerate(),
        ]);
        same([200, null, []], [$response->status, $response->id, command('SESSION.LIST', $user)[1]]);
    },
    'changing the key of the guard is a login or a logout' => function (): void {
        [$worker, $user] = [worker(), newName()];
        $old = $worker(null, fn () => null)->id;
        $id = $worker($old, fn ($session) => $session->put(Auth::getName(), $user))->id;
        same([null, $user], [command('SESSION.GET', $old), command('SESSION.GET', $id)[2]]);
        $worker($id, fn ($session) => $session->forget(Auth::getName()));
        same([], command('SESSION.LIST', $user)[1]);
    },
    'a logout without invalidate() revokes the id and deletes configured cookies' => function (): void {
        $id = logIn($worker = worker(['holdfast.remember_cookies' => ['extra']]), newName());
        $response = $worker($id, fn () => Auth::logout());
        same([null, true], [command('SESSION.GET', $id), $response->cookies['extra']->isCleared()]);
    },
    'a lifetime that a request configures lasts' => function (): void {
        $id = logIn($worker = worker(), newName());
        $worker($id, fn () => config(['session.lifetime' => 14 * 1440]));
        $cookie = worker()($id, fn () => null)->cookies['laravel_session'];
        same([14.0, 14.0], [round($cookie->getMaxAge() / 86400), round(command('SESSION.GET', $id)[3] / 86400e3)]);
    },
    'failed attempts are counted if the setting says so' => function (): void {
        foreach ([2 => true, 1 => false] as $expected => $counts) {
            $user = newName();
            same([false, $expected], worker(['holdfast.count_failed_logins' => $counts])(null, fn () => [
                Auth::attempt(['username' => $user]), app(Sessions::class)->countFailedLogin($user),
            ])->result);
        }
    },
    'the handler reaches other sessions by id' => function (): void {
        [$id, $other] = [logIn($worker = worker(LOCKING), newName()), logIn($worker, $user = newName())];
        same([true, false, true], $worker($id, fn ($session) => [
            str_contains($session->getHandler()->read($other), $user), isLocked($other),
            $session->getHandler()->destroy($other),
        ])->result);
        same([null, true], [command('SESSION.GET', $other), command('SESSION.GET', $id) !== null]);
    },
    'a driver that an earlier provider registered survives' => function (): void {
        worker([], function (Container $app): void {
            $manager = new Illuminate\Session\SessionManager($app);
            $app->instance('session', $manager->extend('other', fn () => new NullSessionHandler()));
            (new Holdfast\Laravel\HoldfastServiceProvider($app))->register();
            same(NullSessionHandler::class, $app['session']->driver('other')->getHandler()::class);
            same(Holdfast\Laravel\Store::class, $app['session']->driver()::class);
        });
    },
    'memory:// needs no daemon' => function (): void {
        $id = logIn($worker = worker(['holdfast.url' => 'memory://']), newName());
        same(1, $worker($id, fn () => count(app(Sessions::class)->devices()))->result);
        same(null, command('SESSION.GET', $id));
    },
    'false under the key of the guard is a logout' => function (): void {
        $id = logIn($worker = worker(), newName());
        $response = $worker($id, fn ($session) => $session->put(Auth::getName(), false));
        same([200, null], [$response->status, command('SESSION.GET', $id)]);
    },
    'a failed attempt is counted if the user id is an object' => function (): void {
        $user = newName();
        same(2, worker(['holdfast.count_failed_logins' => true])(null, function () use ($user): int {
            event(new Events\Failed('web', new Illuminate\Auth\GenericUser(['id' => new UserId($user)]), []));
            return app(Sessions::class)->countFailedLogin($user);
        })->result);
    },
    'concurrent changes are merged by key' => function (): void {
        foreach ([['holdfast.lock' => false], ['holdfast.lock' => false, 'session.encrypt' => true]] as $config) {
            $id = ($worker = worker($config))(null, fn ($session) => $session->put(['gone' => 1, 'both' => 1]))->id;
            $response = $worker($id, function ($session) use ($id): void {
                $other = new Illuminate\Session\Store('other', clone $session->getHandler(), $id);
                $other->getHandler()->id = null;
                $other->start();
                $other->put(['quick' => 1, 'both' => 2]);
                $other->save();
                $session->put(['slow' => new ArrayObject([1]), 'both' => 3]);
                $session->forget('gone');
            });
            same([200, [null, 1, 1, 3]], [$response->status, $worker($id, fn ($session) => [
                $session->get('gone'), $session->get('quick'), $session->get('slow')[0], $session->get('both'),
            ])->result]);
        }
    },
    'a request that has lost its lock still saves' => function (): void {
        $id = logIn($worker = worker(LOCKING), newName());
        $response = $worker($id, function ($session) use ($id): void {
            command('SESSION.SET', $id, serialize(['quick' => 1] + unserialize(command('SESSION.GET', $id)[0])));
            $session->put('slow', 2);
        });
        same([200, 3], [$response->status, $worker($id, fn ($s) => $s->get('quick') + $s->get('slow'))->result]);
    },
    'a failed change of user leaves neither user logged in' => function (): void {
        $id = logIn($worker = worker(), newName());
        $id = $worker($id, fn ($session) => [Auth::loginUsingId(newName()), $session->put('a', oversized())])->id;
        same(null, $worker($id, fn () => Auth::id())->result);
    },
    'the login of every guard can be revoked' => function (): void {
        $worker = worker(SECOND_GUARD);
        foreach ([true, false] as $hasUser) {
            [$id, $admin] = [$hasUser ? logIn($worker, newName()) : null, newName()];
            $id = $worker($id, fn () => Auth::guard('admin')->loginUsingId($admin, true))->id;
            $token = rememberToken($admin);
            same([[true], 1], $worker($id, fn () => [
                array_column(app(Sessions::class)->devices(Auth::guard('admin')->user()), 'current'),
                app(Sessions::class)->logoutEverywhere(Auth::guard('admin')->user()),
            ])->result);
            same([null, null], $worker($id, fn () => [Auth::id(), Auth::guard('admin')->id()])->result);
            same(true, $token !== rememberToken($admin));
        }
    },
    'the logout of one guard leaves the other indexed' => function (): void {
        $worker = worker(SECOND_GUARD);
        foreach (['web' => [0, 1], 'admin' => [1, 0]] as $guard => $counts) {
            $id = $worker(logIn($worker, $user = newName()), fn () => Auth::guard('admin')->loginUsingId($user))->id;
            $worker($id, fn () => Auth::guard($guard)->logout());
            same($counts, array_map(fn ($name) => count(command('SESSION.LIST', $name)[1]), [$user, "admins:$user"]));
        }
    },
    'another address cannot end a session with a bound second guard' => function (): void {
        foreach ([getenv('APP_URL'), 'memory://'] as $url) {
            $worker = worker(SECOND_GUARD + ['holdfast.bind' => 'enforce', 'holdfast.url' => $url]);
            $admin = newName();
            $id = $worker(null, fn () => Auth::guard('admin')->loginUsingId($admin))->id;
            $who = fn () => Auth::guard('admin')->id();
            $read = fn ($session) => str_contains($session->getHandler()->read($id), $admin);
            same([false, false], array_map(fn ($cookie) => $worker($cookie, $read, '192.0.2.1')->result, [null, $id]));
            same([null, $admin], [$worker($id, $who, '192.0.2.1')->result, $worker($id, $who)->result]);
        }
    },
    'in a request, a lookup skips the binding only for the devices of the current user' => function (): void {
        foreach ([getenv('APP_URL'), 'memory://'] as $url) {
            foreach (['web', 'admin'] as $guard) {
                $worker = worker(SECOND_GUARD + ['holdfast.bind' => 'enforce', 'holdfast.url' => $url]);
                $logIn = fn (string $name, string $ip): string
                    => $worker(null, fn () => Auth::guard($guard)->loginUsingId($name), $ip)->id;
                $id = $logIn($user = newName(), '127.0.0.1');
                // The app may have taken the id from a header or the body.
                $read = fn ($session) => str_contains($session->getHandler()->read($id), $user);
                $cookies = [null, $logIn(newName(), '192.0.2.1'), $logIn($user, '192.0.2.1')];
                same([false, false, true], array_map(fn ($own) => $worker($own, $read, '192.0.2.1')->result, $cookies));
                same(true, $worker(null, $read)->result);
            }
        }
    },
    'a write that the binding refuses is reported' => function (): void {
        $worker = worker(['holdfast.bind' => 'enforce']);
        $id = logIn($worker, newName());
        $write = fn ($session) => $session->getHandler()->write($id, serialize(['changed' => true]));
        same([false, true], [$worker(null, $write, '192.0.2.1')->result, $worker(null, $write)->result]);
    },
    'a route without the session middleware checks the binding of a lookup, and a job does not' => function (): void {
        $id = logIn(worker(['holdfast.bind' => 'enforce']), $user = newName());
        $read = fn () => json_encode(str_contains(app('session')->driver()->getHandler()->read($id), $user));
        foreach ([null, Closure::fromCallable('leaveConsole')] as $boot) {
            worker([], $boot);
            app('router')->get('/api', $read);
            same(['true', 'false'], array_map(fn (string $ip) => app(Kernel::class)->handle(
                Request::create('/api', 'GET', [], [], [], ['REMOTE_ADDR' => $ip])
            )->getContent(), ['127.0.0.1', '192.0.2.1']));
        }
        worker();
        request()->server->set('REMOTE_ADDR', '192.0.2.1');
        same('true', $read());
    },
    'a lookup hides a session with a revoked guard, but does not destroy it' => function (): void {
        [$worker, $admin] = [worker(SECOND_GUARD), newName()];
        $id = $worker(null, fn () => Auth::guard('admin')->loginUsingId($admin))->id;
        command('SESSION.LOGOUTALL', "admins:$admin");
        same('', $worker(null, fn ($session) => $session->getHandler()->read($id))->result);
        same(true, command('SESSION.GET', $id) !== null);
    },
    'a second guard of the same user does not outlive a logout everywhere' => function (): void {
        $worker = worker(SHARED_PROVIDER);
        $revoke = fn (string $user) => command('SESSION.LOGOUTALL', $user);
        $pages = [
            fn (string $user) => [$revoke($user), Auth::logout()],
            fn (string $user) => [$revoke($user), Auth::loginUsingId(newName())],
            fn (string $user) => [Auth::loginUsingId(newName()), $revoke($user)],
        ];
        same([null, null, null], array_map(function (Closure $page) use ($worker): ?string {
            $id = $worker(logIn($worker, $user = newName()), fn () => Auth::guard('admin')->loginUsingId($user))->id;
            return $worker($worker($id, fn () => $page($user))->id, fn () => Auth::guard('admin')->id())->result;
        }, $pages));
    },
    'an unhandled exception stores all changes' => function (): void {
        $response = ($worker = worker())(null, fn ($session) => [$session->put('a', 1), throw new Exception()]);
        same([500, 1], [$response->status, $worker($response->id, fn ($session) => $session->get('a'))->result]);
    },
    'without a hook for further remember-me cookies, only a revocation by the app fails' => function (): void {
        $log = new ArrayObject();
        $worker = worker(['holdfast.remember_cookies' => ['extra'], 'holdfast.logger' => [$log, 'append']]);
        foreach (['logoutEverywhere' => 500, 'revokeAutomatically' => 200] as $method => $status) {
            $id = logIn($worker, $user = newName());
            $response = $worker(null, fn () => app(Sessions::class)->$method($user));
            same([$status, null], [$response->status, command('SESSION.GET', $id)]);
        }
        same(1, count(preg_grep('/on_revoke/', (array) $log)));
    },
    'a lookup does not extend a session' => function (): void {
        $worker = worker(['holdfast.url' => 'memory://']);
        $other = logIn($worker, $user = newName());
        $seen = fn () => backend(['url' => 'memory://'])->sessionsOf($user)[0]['seen'];
        for ($before = $seen(); microtime(true) * 1000 < $before + 2;) {
            usleep(1000);
        }
        same(true, $worker(null, fn ($session) => str_contains($session->getHandler()->read($other), $user))->result);
        same($before, $seen());
    },
    'a login outside a request needs no address' => function (): void {
        worker(['holdfast.bind' => 'enforce']);
        app('session')->driver()->start();
        Auth::loginUsingId($user = newName());
        app('session')->driver()->save();
        same(1, count(command('SESSION.LIST', $user)[1]));
    },
    'a job reads a bound session, but a web process without the middleware does not' => function (): void {
        $id = logIn(worker(['holdfast.bind' => 'enforce']), $user = newName());
        same([$user, null], array_map(function (?Closure $boot) use ($id): ?string {
            worker([], $boot);
            ($store = app('session')->driver())->setId($id);
            $store->start();
            return $store->get(Auth::getName());
        }, [null, Closure::fromCallable('leaveConsole')]));
    },
    'a lock is renewed during its request, and is not taken again afterward' => function (): void {
        $id = logIn(worker(), newName());
        same([true], renewalsOf(function (string $path) use ($id): void {
            worker(LOCKING + ['holdfast.url' => $path], Closure::fromCallable('leaveConsole'))($id, fn () => null);
            app('session')->driver()->start();
            same(false, isLocked($id));
        }));
    },
    'an error that escapes the kernel under Octane releases the lock' => function (): void {
        $id = logIn(worker(LOCKING), newName());
        ($store = app('session')->driver())->setId($id);
        $store->setRequestOnHandler(request());
        $store->start();
        same(true, isLocked($id));
        event('Laravel\Octane\Events\WorkerErrorOccurred');
        same(false, isLocked($id));
    },
    'a request that loses to a rotation leaves the other guard logged in' => function (): void {
        $worker = worker(SECOND_GUARD + ['holdfast.lock' => false]);
        $pages = [
            fn ($session) => $session->put('a', 1),
            fn ($session) => $session->regenerate(),
            fn ($session) => $session->start(),
            fn ($session, string $admin) => Auth::guard('admin')->loginUsingId($admin),
            fn ($session) => [Auth::guard('admin')->logout()],
        ];
        same([true, true, true, true, false], array_map(function (Closure $page) use ($worker): bool {
            [$admin, $newId] = [newName(), newName()];
            $id = $worker(logIn($worker, newName()), fn () => Auth::guard('admin')->loginUsingId($admin))->id;
            $rotate = fn () => command('SESSION.REGENERATE', $id, 'ID', $newId, 'GRACE', 0);
            same(200, $worker($id, fn ($session) => [$rotate(), $page($session, $admin)])->status);
            return $worker($newId, fn () => Auth::guard('admin')->id())->result === $admin;
        }, $pages));
    },
    'a read that overlaps the logout of another guard keeps the session' => function (): void {
        [$worker, $user] = [worker(SECOND_GUARD), newName()];
        $id = $worker(logIn($worker, $user), fn () => Auth::guard('admin')->loginUsingId(newName()))->id;
        $link = current(unserialize(command('SESSION.GET', $id)[0])[LinkedLogins::KEY]);
        $logOut = function (string $request) use ($worker, $id, $link): void {
            str_contains($request, $link) && $worker($id, fn () => Auth::guard('admin')->logout());
        };
        withServer(relay($logOut), function (string $path) use ($id, $user): void {
            $worker = worker(SECOND_GUARD + ['holdfast.url' => $path, 'holdfast.lock' => false]);
            same([$user, null], $worker($id, fn () => [Auth::id(), Auth::guard('admin')->id()])->result);
        });
    },
    'a logout everywhere holds for each guard of a session in a previous store' => function (): void {
        $key = fn (string $guard) => "login_{$guard}_" . sha1(Illuminate\Auth\SessionGuard::class);
        foreach (['fallback', 'migrate'] as $source) {
            foreach ([true, false] as $isRevokedFirst) {
                [$id, $user, $admin] = [newName(), newName(), newName()];
                $data = serialize([$key('web') => $user, $key('admin') => $admin]);
                command('SET', "old:$id", serialize($data), 'EX', 600);
                $worker = worker(SECOND_GUARD + [
                    "holdfast.$source" => $source === 'migrate' ?: fallback([$id => $data]),
                    'holdfast.since' => time(), 'holdfast.migrate_prefix' => 'old:', 'holdfast.migrate_database' => 0,
                ]);
                if (!$isRevokedFirst) {
                    // A lookup adopts the session without saving it.
                    same(true, str_contains($worker(null, fn ($s) => $s->getHandler()->read($id))->result, $admin));
                }
                same((int) !$isRevokedFirst, command('SESSION.LOGOUTALL', "admins:$admin")[0]);
                same([null, null], $worker($id, fn () => [Auth::id(), Auth::guard('admin')->id()])->result);
            }
        }
    },
    'the handler also destroys a session that is still in the fallback store' => function (): void {
        $store = fallback([$id = newName() => serialize(['a' => 1])]);
        $worker = worker(['holdfast.fallback' => $store, 'holdfast.since' => time()]);
        $worker(null, fn ($session) => $session->getHandler()->destroy($id));
        same([], $store->rows);
    },
    'a rejected login gives 409' => function (): void {
        logIn($worker = worker(['holdfast.limit' => 1, 'holdfast.limit_policy' => 'reject']), $user = newName());
        same(409, $worker(null, fn () => [request()->headers->set('Accept', 'application/json'),
            Auth::loginUsingId($user)])->status);
    },
    'the driver needs a namespace, but an app with another driver does not' => function (): void {
        worker(['holdfast.namespace' => null]);
        same(true, str_contains(thrown(InvalidArgumentException::class, fn () => session()->driver()), 'NAMESPACE'));
        $worker = worker(['holdfast.namespace' => null, 'session.driver' => 'array']);
        same(200, $worker(null, fn () => [Auth::loginUsingId(newName()), Auth::logout()])->status);
    },
    'a save that no replica confirms gives 503 and keeps the cookie' => function (): void {
        $id = logIn(worker(), newName());
        withServer(unconfirmed('SESSION.SET'), function (string $path) use ($id): void {
            $response = worker(['holdfast.url' => $path])($id, fn ($session) => $session->put('a', 1));
            same([503, $id], [$response->status, $response->id ?? $id]);
        });
    },
    'without the lock, an equal increment fails, but expiring flash data does not' => function (): void {
        $skip = fn ($app) => $app['events']->listen(
            Illuminate\Routing\Events\RouteMatched::class,
            fn ($event) => $event->route->middleware('session.lock:off')
        );
        foreach ([503 => fn ($session) => $session->increment('n'), 200 => fn () => null] as $status => $change) {
            $id = ($worker = worker([], $skip))(null, fn ($session) => $session->flash('notice', 'saved'))->id;
            same($status, $worker($id, function ($session) use ($id, $change): void {
                $other = new Illuminate\Session\Store('other', clone $session->getHandler(), $id);
                $other->getHandler()->id = null;
                $other->start();
                array_map($change, [$other, $session]);
                $other->save();
            })->status);
        }
    },
    'the cookie has safe attributes unless the app chose others' => function (): void {
        $cases = [
            [[], 'https', [true, true, 'lax']],
            [[], 'http', [false, true, 'lax']],
            [['session.secure' => false, 'session.same_site' => 'strict'], 'https', [false, true, 'strict']],
            [['holdfast.cookie_defaults' => false], 'https', [false, true, null]],
        ];
        foreach ($cases as [$config, $protocol, $expected]) {
            $cookie = worker($config)(null, fn () => request()->headers->set('X-Forwarded-Proto', $protocol))
                ->cookies['laravel_session'];
            same($expected, [$cookie->isSecure(), $cookie->isHttpOnly(), $cookie->getSameSite()]);
        }
    },
    'middleware cannot make a cookie or an outage public' => function (): void {
        $publish = fn (Container $app) => $app[Kernel::class]
            ->pushMiddleware(fn ($request, Closure $next) => $next($request)->setSharedMaxAge(60));
        foreach ([200 => getenv('APP_URL'), 503 => getenv('APP_GATES') . '/missing'] as $status => $url) {
            $response = worker(['holdfast.url' => $url], $publish)(newName(), fn () => null);
            same([$status, 1], [$response->status, preg_match('/^(no-cache, )?private$/', $response->cacheControl)]);
        }
    },
    'a session lasts as long as its sliding cookie, unless the app has set an absolute lifetime' => function (): void {
        foreach ([[null, [399.0 * 24, 400.0]], [3600, [1.0, 0.0]]] as [$absolute, $expected]) {
            $worker = worker(SECOND_GUARD + ['session.lifetime' => 399 * 1440, 'holdfast.absolute' => $absolute]);
            $id = $worker(logIn($worker, $user = newName()), fn () => Auth::guard('admin')->loginUsingId($user))->id;
            same($expected[0], timeLeft($id)[0]);
            foreach ([$id, current(unserialize(command('SESSION.GET', $id)[0])[LinkedLogins::KEY])] as $aged) {
                command('SESSION.TOUCH', $aged, 'ABSOLUTE', 3600);
                $worker($id, fn () => null);
                same($expected, timeLeft($aged));
            }
            same([1, null], [command('SESSION.LOGOUTALL', $user)[0], command('SESSION.GET', $id)]);
        }
    },
    'a new lifetime applies to existing sessions' => function (): void {
        $id = logIn(worker(), newName());
        foreach ([8.0, 1.0] as $hours) {
            worker(['session.lifetime' => 60 * $hours])($id, fn () => null);
            same($hours, timeLeft($id)[0]);
        }
    },
    "the app's handler for a busy session goes first, and a general one still sees a 503" => function (): void {
        $id = logIn(worker(), newName());
        $handlers = [
            [429, fn (SessionBusyException $error) => response('', 429)],
            [429, fn (UnavailableException $error) => response('', 429)],
            [503, fn (ConnectionException $error) => response('', 429)],
            [503, fn (SessionBusyException $error) => null],
            [503, fn (Throwable $error) => response('', $error->getStatusCode())],
        ];
        $token = command('SESSION.LOCK', $id)[0];
        foreach ($handlers as [$status, $handler]) {
            $boot = fn (Container $app) => $app[ExceptionHandler::class]->renderable($handler);
            // The first request fails at its read, and the second at its save.
            foreach ([LOCKING, []] as $config) {
                $worker = worker($config + ['holdfast.lock_wait' => 0], $boot);
                same($status, $worker($id, fn ($session) => $session->put('a', 1))->status);
            }
        }
        command('SESSION.UNLOCK', $id, $token);
    },
    "the app's handler for a failed connection goes first" => function (): void {
        $boot = fn (Container $app) => $app[ExceptionHandler::class]
            ->renderable(fn (ConnectionException $error) => response('', 502));
        same(502, worker(['holdfast.url' => getenv('APP_GATES') . '/missing'], $boot)(newName(), fn () => 1)->status);
    },
    'a cookie that the driver sends is partitioned like that of the framework' => function (): void {
        $worker = worker(['session.partitioned' => true, 'session.secure' => true]);
        $isPartitioned = fn (object $reply) => str_contains("{$reply->cookies['laravel_session']}", 'partitioned');
        $plain = $worker(null, fn () => null);
        same(method_exists($plain->cookies['laravel_session'], 'isPartitioned'), $isPartitioned($plain));
        $login = $worker($plain->id, fn ($session) => $session->put(Auth::getName(), newName()));
        $failure = $worker($login->id, fn ($session) => [$session->regenerate(), $session->put('a', oversized())]);
        same(array_fill(0, 2, $isPartitioned($plain)), array_map($isPartitioned, [$login, $failure]));
    },
    'the printed setup keeps the cache out of the database of the sessions' => function (): void {
        $key = 'session:{' . hash('sha256', logIn(worker(), newName())) . '}';
        $printed = Dotenv\Dotenv::parse(printedBlocks('laravel.md', 'Native sessions')[1]);
        $connection = new Connection(new Address(getenv('APP_URL')), new Settings());
        // Laravel's default is database 1, and cache:clear flushes the whole database.
        $hasSession = fn (int $database) => $connection->call(['EXISTS', $key], [], $database);
        same([1, 0], array_map($hasSession, [1, (int) ($printed['REDIS_CACHE_DB'] ?? 1)]));
    },
]);
