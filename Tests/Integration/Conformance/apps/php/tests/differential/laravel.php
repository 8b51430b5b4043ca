<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Illuminate\Contracts\Http\Kernel;
use Illuminate\Http\Request;
use Illuminate\Session\EncryptedStore;
use Illuminate\Session\Store;
use Illuminate\Support\Arr;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Str;

const NOT_COMPARED = ['__construct'];

/** The attributes, with random values and times reduced to their presence. */
function attributes(Store $session): array
{
    $unstable = ['_token', 'auth'];
    return [Arr::except($session->all(), $unstable), array_keys($session->only($unstable))];
}

function copyOf(Store $session, string $id): Store
{
    $copy = clone $session;
    $copy->flush();
    $copy->setId($id);
    $copy->start();
    return $copy;
}

/** @return array<string, Closure> */
function operations(Store $session, Request $request): array
{
    $operations = [];
    foreach (['get', 'pull', 'put', 'flash', 'now', 'getOldInput'] as $method) {
        $operations[$method] = fn ($key, $value) => $session->$method($key, $value);
    }
    foreach (['exists', 'missing', 'has', 'hasOldInput', 'keep', 'remove', 'forget', 'setPreviousUrl'] as $method) {
        $operations[$method] = fn ($key) => $session->$method($key);
    }
    $withoutArguments = [
        'start', 'save', 'ageFlashData', 'reflash', 'invalidate', 'isStarted', 'previousUrl', 'passwordConfirmed',
    ];
    foreach ($withoutArguments as $method) {
        $operations[$method] = fn () => $session->$method();
    }
    foreach (['regenerate', 'migrate', 'setExists'] as $method) {
        $operations[$method] = fn ($key, $value) => $session->$method((bool) $value);
    }
    $handler = $session->getHandler();
    $newer = [
        'except' => fn ($key) => array_keys($session->except([$key])),
        'hasAny' => fn ($key) => $session->hasAny([$key, 'a']),
        'id' => fn () => $session->id() === $session->getId(),
        'setHandler' => fn () => $session->setHandler($handler) === $handler,
        'hasPreviousUri' => fn () => $session->hasPreviousUri(),
        'previousUri' => fn () => [$session->setPreviousUrl('/before'), $session->previousUri()->path()],
        'previousRoute' => fn () => $session->previousRoute(),
        'setPreviousRoute' => fn ($key) => $session->setPreviousRoute($key),
        'cache' => fn () => [$session->cache()->forever('n', 1), $session->cache()->pull('n')],
    ];
    $operations += array_intersect_key($newer, array_flip(get_class_methods(Store::class)));
    $withNewId = function (Closure $body) use ($session): void {
        $id = $session->getId();
        $body();
        mayDiffer('new-id', $isKept = $id === $session->getId());
        // Otherwise, a later start() would bring back the stock store's old data.
        $isKept && $session->migrate();
    };
    if (method_exists(Store::class, 'macro')) {
        $operations['macro mixin hasMacro flushMacros __call __callStatic'] = function ($key) use ($session): array {
            Store::macro('read', fn (string $key) => $this->get($key));
            Store::mixin(new class {
                public function answer(): Closure
                {
                    return fn () => 42;
                }
            });
            return [$session->read($key), $session::answer(), $session::flushMacros(), $session::hasMacro('read')];
        };
    }
    return $operations + [
        'all only' => fn ($key) => [array_keys($session->all()), $session->only([$key])],
        'replace' => fn ($key, $value) => $session->replace([$key => $value]),
        'flashInput' => fn ($key, $value) => $session->flashInput([$key => $value]),
        'remember' => fn ($key, $value) => $session->remember($key, fn () => $value),
        'push' => fn ($key, $value) => $session->push('tree.list', $value),
        'increment decrement' => fn () => [$session->increment('count', 3), $session->decrement('count')],
        'token regenerateToken' => fn () => [$session->regenerateToken(), strlen($session->token())],
        'getName setName' => fn () => [$name = $session->getName(), $session->setName($name)],
        'getId isValidId' => fn () => $session->isValidId($session->getId()),
        'handlerNeedsRequest setRequestOnHandler'
            => fn () => [$session->handlerNeedsRequest(), $session->setRequestOnHandler($request)],
        'getEncrypter' => fn () => config('session.encrypt') && $session->getEncrypter() === app('encrypter'),
        'flush' => fn () => $withNewId(fn () => $session->flush()),
        'log in' => fn ($key) => Auth::loginUsingId($key === 'a' ? '0' : "user $key")->id,
        'log out' => fn () => $withNewId(fn () => Auth::logout()),
        'user' => fn () => Auth::id(),
        'sub-request' => fn () => app()->handle(Request::create('/ready'))->getStatusCode(),
        'sub-request with a session' => fn () => app()->handle(Request::create('/inner'))->getContent(),
        'dispatch' => fn () => app('router')->dispatch(Request::create('/inner'))->getContent(),
        'copy' => fn () => [$session->save(), attributes(copyOf($session, $session->getId()))],
        'setId' => function () use ($session): void {
            $session->save();
            array_map([$session, 'setId'], [Str::random(40), $session->getId()]);
        },
        'getHandler' => function ($key, $value) use ($handler): array {
            $other = new Store('other', $handler, $id = Str::random(40));
            $other->put($key, $value);
            $other->save();
            return [$handler->read($id), $handler->destroy($id), $handler->read($id)];
        },
        'look up the own id' => function () use ($session, $handler): bool {
            $session->save();
            $data = $handler->read($session->getId());
            mayDiffer('decrypted-lookup', $isPlain = str_starts_with($data, 'a:'));
            return unserialize($isPlain ? $data : decrypt($data)) == $session->all();
        },
        'look up the old id' => function () use ($session, $handler): void {
            $session->save();
            $old = $session->getId();
            $session->regenerate();
            mayDiffer('old-id', $handler->read($old) !== '');
        },
    ];
}

$app = require getenv('APP_DIRECTORY') . '/laravel/bootstrap/app.php';
$app->instance('request', $request = Request::capture());
($kernel = $app->make(Kernel::class))->bootstrap();
config(['session.driver' => QUERY['driver'] === 'stock' ? 'redis' : 'holdfast']);
// The previous release lacks some settings.
QUERY['driver'] === 'previous' && config(['holdfast' => NEWER_SETTINGS + config('holdfast')]);
config(['session.encrypt' => QUERY['seed'] % 2 === 0, 'cache.stores.session' => ['driver' => 'session']]);
$app['router']->get('/inner', fn () => session()->increment('inner'))->middleware('site');
$app['router']->post('/', fn () => perform(
    operations($request->session(), $request),
    fn () => attributes($request->session()),
    array_diff(get_class_methods(EncryptedStore::class), NOT_COMPARED)
))->middleware('site');
$kernel->terminate($request, $kernel->handle($request)->send());
