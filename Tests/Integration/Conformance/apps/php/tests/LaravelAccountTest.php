<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// Automatic revocations of Eloquent users, and logins around sub-requests.

use Illuminate\Container\Container;
use Illuminate\Database\DatabaseServiceProvider;
use Illuminate\Http\Request;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\DB;
use LaravelApp\Account;

require __DIR__ . '/laravel.php';

/** Returns a worker with its own database, which has this user. */
function site(string $user, array $config = []): Closure
{
    return worker($config + [
        'auth.providers.users' => ['driver' => 'eloquent', 'model' => Account::class],
        'database.default' => 'main',
        'database.connections.main' => ['driver' => 'sqlite', 'database' => ':memory:'],
        'hashing.bcrypt.rounds' => 4,
    ], function (Container $app) use ($user): void {
        $app->register(DatabaseServiceProvider::class);
        DB::statement('CREATE TABLE accounts (id, password, remember_token, created_at, updated_at, deleted_at)');
        Account::create(['id' => $user, 'password' => bcrypt('first')]);
        $app['router']->get('/api', fn () => '');
        $app['router']->get('/web', fn () => '')->middleware(StartSession::class);
    });
}

function changePassword(): void
{
    Auth::user()->update(['password' => newName()]);
}

/** @return list<Closure> */
function subRequests(): array
{
    return [
        fn () => app()->handle(Request::create('/api')),
        fn () => app()->handle(Request::create('/web')),
        fn () => app()->handle(Request::create('/web', 'GET', [], request()->cookies->all())),
        fn () => app('router')->dispatch(Request::create('/web')),
    ];
}

runTests([
    'an automatic revocation spares an equal user id of another app' => function (): void {
        $changes = [
            [fn () => changePassword(), true], [fn () => Auth::logoutOtherDevices('first'), true],
            [fn () => Auth::user()->delete(), false],
        ];
        foreach ($changes as [$change, $keepsCurrent]) {
            $user = newName();
            $foreign = logIn(worker(['app.key' => str_repeat('f', 32)]), $user);
            $earlier = logIn(worker(['app.key' => $oldKey = str_repeat('o', 32)]), $user);
            $unlabeled = command('SESSION.CREATE', '', 'USER', $user)[0];
            $site = site($user, ['app.previous_keys' => [$oldKey]]);
            [$current, $phone] = [logIn($site, $user), logIn($site, $user)];
            same(200, $site($current, $change)->status);
            same([true, $keepsCurrent, false, false, false], array_map(
                fn (string $id) => command('SESSION.GET', $id) !== null,
                [$foreign, $current, $phone, $earlier, $unlabeled]
            ));
        }
    },
    'an automatic revocation stays in its app before and after it has a namespace' => function (): void {
        foreach ([null, time() + 86400] as $since) {
            logIn(worker(['app.key' => $key = str_repeat('f', 32)]), $user = newName());
            $site = site($user, ['holdfast.namespace' => 'shop', 'holdfast.namespace_since' => $since]);
            $phone = logIn($site, $user);
            same(200, $site(logIn($site, $user), fn () => [changePassword(), Auth::logout()])->status);
            same([null, [label('laravel', $key)]], [$site($phone, fn () => Auth::id())->result, labelsOf($user)]);
        }
    },
    'without another app, a password change also bars the previous store' => function (): void {
        ($site = site($user = newName()))(logIn($site, $user), fn () => changePassword());
        same(false, backend()->adopt(newName(), '', TIMES + ['USER' => [$user]]));
    },
    'with another app, a password change bars only the previous stores of its own app' => function (): void {
        logIn(worker($other = ['app.key' => str_repeat('f', 32)]), $user = newName());
        $data = command('SESSION.GET', $current = logIn($site = site($user), $user))[0];
        $site($current, fn () => changePassword());
        $named = ['holdfast.namespace' => 'shop', 'holdfast.namespace_since' => time() - 1];
        foreach ([[[], null], [$named, null], [$other, $user]] as [$config, $expected]) {
            [$inTable, $inRedis] = [bin2hex(random_bytes(20)), bin2hex(random_bytes(20))];
            command('SET', "old:$inRedis", serialize($data), 'EX', '600');
            $site = site($user, $config + [
                'holdfast.fallback' => $store = fallback([$inTable => $data]), 'holdfast.since' => time(),
                'holdfast.migrate' => true, 'holdfast.migrate_prefix' => 'old:', 'holdfast.migrate_database' => 0,
            ]);
            foreach ([$inTable, $inRedis] as $id) {
                same([$expected], $site($id, fn () => [Auth::id()])->result);
            }
            same([[], 0], [$store->rows, command('EXISTS', "old:$inRedis")]);
        }
    },
    'a revocation covers a concurrent adoption, even one that is not confirmed' => function (): void {
        foreach ([[null, 200], ['UNREPLICATED', 503], ['UNCERTAIN', 503]] as [$code, $status]) {
            $data = command('SESSION.GET', logIn(site($user = newName()), $user))[0];
            $marker = null;
            $revokeFirst = function (string $request) use ($code, &$marker): ?string {
                $marker = preg_match('/holdfast-logout:\w+/', $request, $match) ? $match[0] : $marker;
                if (!preg_match('/SESSION.CREATE.*META/s', $request) || !str_contains($request, 'IFNOTREVOKED')) {
                    return null;
                }
                command('SESSION.LOGOUTALL', $marker);
                fwrite($daemon = stream_socket_client('unix://' . getenv('APP_URL')), $request);
                $reply = fread($daemon, 65536);
                return $code === null ? $reply : "-$code x\r\n";
            };
            withServer(relay($revokeFirst), function (string $path) use ($user, $data, $status): void {
                $previous = ['holdfast.fallback' => fallback([$id = newName() => $data]), 'holdfast.since' => time()];
                same($status, site($user, ['holdfast.url' => $path] + $previous)($id, fn () => Auth::id())->status);
                same([null], [site($user)($id, fn () => Auth::id())->result]);
            });
        }
    },
    'a revocation warns if it skips another app, and covers all apps in a shared namespace' => function (): void {
        foreach ([['-', 1], ['shared', 0]] as [$name, $count]) {
            $config = ['holdfast.namespace' => $name, 'holdfast.logger' => [$log = new ArrayObject(), 'append']];
            logIn(worker($config + ['app.key' => str_repeat('f', 32)]), $user = newName());
            ($site = site($user, $config))(logIn($site, $user), fn () => changePassword());
            same($count, count(preg_grep('/the same "namespace"/', (array) $log)));
            same($count + 1, count(backend(['namespace' => $name])->sessionsOf($user)));
        }
    },
    'deleting a user without sessions prevents a later adoption' => function (): void {
        foreach ([[], ['holdfast.fallback' => fallback([]), 'holdfast.since' => time()]] as $config) {
            same(200, site($user = newName(), $config)(null, fn () => Account::destroy($user))->status);
            same(false, backend()->adopt(newName(), '', TIMES + ['USER' => [$user]]));
        }
    },
    'an app can keep the sessions of deleted users' => function (): void {
        $id = logIn($site = site($user = newName(), ['holdfast.revoke_closed_accounts' => false]), $user);
        same([200, 1], [$site($id, fn () => Auth::user()->delete())->status, count(labelsOf($user))]);
    },
    'a deletion revokes all sessions if it lasts, and keeps the data of the request' => function (): void {
        $cases = [
            [0, fn (Account $account) => $account->delete()],
            [0, fn (Account $account) => DB::transaction(fn () => $account->forceDelete())],
            [0, fn (Account $account) => $account->update(['deleted_at' => now()])],
            [2, fn (Account $account) => [DB::beginTransaction(), $account->delete(), DB::rollBack()]],
            [2, fn (Account $account) => DB::transaction(fn () => [$account->delete(), $account->restore()])],
        ];
        foreach ($cases as [$count, $delete]) {
            logIn($site = site($user = newName(), ['holdfast.on_revoke' => [Account::class, 'findOrFail']]), $user);
            $id = $site(logIn($site, $user), fn ($session) => [$delete(Auth::user()), $session->flash('a', 1)])->id;
            same([$count, 1], [count(labelsOf($user)), $site($id, fn () => session('a'))->result]);
        }
    },
    'a sub-request keeps the session, its binding and its single device' => function (): void {
        $site = site($user = newName(), ['holdfast.bind' => 'enforce']);
        $visit = fn (?string $id, Closure $body) => $site($id, $body, '127.0.0.2');
        $id = $visit(null, fn () => session(['cart' => 'book']))->id;
        $steps = [fn () => Auth::loginUsingId($user), fn () => session()->regenerate(), 'changePassword'];
        foreach (subRequests() as $subRequest) {
            foreach ($steps as $step) {
                foreach ([fn () => [$subRequest(), $step()], fn () => [$step(), $subRequest()]] as $page) {
                    $id = $visit($id, $page)->id;
                    same([$user, 'book'], $visit($id, fn () => [Auth::id(), session('cart')])->result);
                    same([1, false], [count(labelsOf($user)), isLocked($id)]);
                }
            }
        }
    },
    'a sub-request or a return from another id does not undo a logout everywhere' => function (): void {
        $site = site($user = newName());
        $return = fn () => array_map([session(), 'setId'], [newName(), session()->getId()]);
        foreach ([...subRequests(), $return] as $detour) {
            $id = $site(logIn($site, $user), fn () => [command('SESSION.LOGOUTALL', $user), $detour()])->id;
            same([null, []], [$site($id, fn () => Auth::id())->result, labelsOf($user)]);
        }
    },
    'a sub-request without a session leaves the lock held' => function (): void {
        $id = logIn($worker = worker(), newName());
        app('router')->get('/api', fn () => '');
        same([true, false], [$worker($id, fn () => subRequests()[0]() && isLocked($id))->result, isLocked($id)]);
    },
    'ignored options are logged' => function (): void {
        $log = new ArrayObject();
        $config = ['holdfast.user_key' => 'id', 'session.connection' => 'shop', 'holdfast.logger' => [$log, 'append']];
        logIn(worker($config), newName());
        same(['user_key', 'session.connection'], quotedNames($log));
    },
]);
