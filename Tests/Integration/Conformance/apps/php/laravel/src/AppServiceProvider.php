<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace LaravelApp;

use Holdfast\Exception\SessionLimitException;
use Holdfast\Sessions;
use Illuminate\Cookie\Middleware\AddQueuedCookiesToResponse;
use Illuminate\Cookie\Middleware\EncryptCookies;
use Illuminate\Http\Request;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Route;
use Illuminate\Support\ServiceProvider;
use Symfony\Component\HttpFoundation\Response;

final class AppServiceProvider extends ServiceProvider
{
    public function boot(): void
    {
        Auth::provider('files', fn () => new Users());
        Route::middlewareGroup('site', [EncryptCookies::class, AddQueuedCookiesToResponse::class, StartSession::class]);
        Route::get('/ready', fn () => '');
        $routes = ['/do' => [], '/unlocked' => ['session.lock:off'], '/patient' => ['session.lock:20']];
        foreach ($routes + ['/page' => [], '/listed' => []] as $path => $own) {
            Route::get($path, fn (Request $request, Sessions $sessions) => $this->run($request, $sessions))
                ->middleware(['site', ...$own]);
        }
    }

    private function run(Request $request, Sessions $sessions): Response
    {
        $session = $request->session();
        try {
            return response()->stream(runSteps($request->query('steps'), [
                'get' => fn (string $key) => $session->get($key),
                'set' => fn (string $key, mixed $value) => $session->put($key, $value),
                'delete' => fn (string $key) => $session->forget($key),
                'user' => fn () => Auth::id(),
                'login' => fn (string $user, string $remember = '') => Auth::loginUsingId($user, $remember !== ''),
                'logout' => fn () => [Auth::logout(), $session->invalidate(), $session->regenerateToken()],
                'rotate' => fn () => $session->regenerate(),
                'release' => fn () => $session->save(),
                'clear' => fn () => $session->flush(),
            ], $sessions));
        } catch (SessionLimitException) {
            return response('', 409);
        }
    }
}
