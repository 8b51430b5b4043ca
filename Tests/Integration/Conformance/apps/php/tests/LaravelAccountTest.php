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
    'an automatic revocation ends the other sessions, also those with a label' => function (): void {
        $changes = [
            [fn () => changePassword(), true], [fn () => Auth::logoutOtherDevices('first'), true],
            [fn () => Auth::user()->delete(), false],
        ];
        foreach ($changes as [$change, $keepsCurrent]) {
            $user = newName();
            $labeled = command('SESSION.CREATE', '', 'USER', $user, 'META', '{"app":"laravel:00000000"}')[0];
            $site = site($user);
            [$current, $phone] = [logIn($site, $user), logIn($site, $user)];
            same(200, $site($current, $change)->status);
            same([$keepsCurrent, false, false], array_map(
                fn (string $id) => command('SESSION.GET', $id) !== null,
                [$current, $phone, $labeled]
            ));
        }
    },
    'an automatic revocation stays in its namespace' => function (): void {
        logIn(worker(), $user = newName());
        $phone = logIn($site = site($user, ['holdfast.namespace' => 'shop']), $user);
        same(200, $site(logIn($site, $user), fn () => [changePassword(), Auth::logout()])->status);
        same([null, 1], [$site($phone, fn () => Auth::id())->result, deviceCount($user)]);
    },
    'the app does not start with HOLDFAST_NAMESPACE_SINCE' => function (): void {
        $_SERVER['HOLDFAST_NAMESPACE_SINCE'] = '2020-01-01';
        try {
            $values = require getenv('APP_DIRECTORY') . '/vendor/holdfast/sessions/config/holdfast.php';
        } finally {
            unset($_SERVER['HOLDFAST_NAMESPACE_SINCE']);
        }
        $message = thrown(InvalidArgumentException::class, fn () => new Holdfast\Settings($values));
        same(true, str_contains($message, 'HOLDFAST_NAMESPACE_SINCE'));
    },
    'a password change also bars the previous store' => function (): void {
        ($site = site($user = newName()))(logIn($site, $user), fn () => changePassword());
        same(false, backend()->adopt(newName(), '', TIMES + ['USER' => [$user]]));
    },
    'deleting a user without sessions prevents a later adoption' => function (): void {
        foreach ([[], ['holdfast.fallback' => fallback([]), 'holdfast.since' => time()]] as $config) {
            same(200, site($user = newName(), $config)(null, fn () => Account::destroy($user))->status);
            same(false, backend()->adopt(newName(), '', TIMES + ['USER' => [$user]]));
        }
    },
    'an app can keep the sessions of deleted users' => function (): void {
        $id = logIn($site = site($user = newName(), ['holdfast.revoke_closed_accounts' => false]), $user);
        same([200, 1], [$site($id, fn () => Auth::user()->delete())->status, deviceCount($user)]);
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
            same([$count, 1], [deviceCount($user), $site($id, fn () => session('a'))->result]);
        }
    },
    'a sub-request keeps the session, its binding and its single device' => function (): void {
        $site = site($user = newName(), LOCKING + ['holdfast.bind' => 'enforce']);
        $visit = fn (?string $id, Closure $body) => $site($id, $body, '127.0.0.2');
        $id = $visit(null, fn () => session(['cart' => 'book']))->id;
        $steps = [fn () => Auth::loginUsingId($user), fn () => session()->regenerate(), 'changePassword'];
        foreach (subRequests() as $subRequest) {
            foreach ($steps as $step) {
                foreach ([fn () => [$subRequest(), $step()], fn () => [$step(), $subRequest()]] as $page) {
                    $id = $visit($id, $page)->id;
                    same([$user, 'book'], $visit($id, fn () => [Auth::id(), session('cart')])->result);
                    same([1, false], [deviceCount($user), isLocked($id)]);
                }
            }
        }
    },
    'a sub-request or a return from another id does not undo a logout everywhere' => function (): void {
        $site = site($user = newName());
        $return = fn () => array_map([session(), 'setId'], [newName(), session()->getId()]);
        foreach ([...subRequests(), $return] as $detour) {
            $id = $site(logIn($site, $user), fn () => [command('SESSION.LOGOUTALL', $user), $detour()])->id;
            same([null, 0], [$site($id, fn () => Auth::id())->result, deviceCount($user)]);
        }
    },
    'a sub-request without a session leaves the lock held' => function (): void {
        $id = logIn($worker = worker(LOCKING), newName());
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
