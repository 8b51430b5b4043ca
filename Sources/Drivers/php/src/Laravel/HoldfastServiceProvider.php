<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Laravel;

use Holdfast\Backend\Backend;
use Holdfast\Backend\Backends;
use Holdfast\Exception\SessionLimitException;
use Holdfast\Exception\UnavailableException;
use Holdfast\Http\HttpErrors;
use Holdfast\IgnoredOptions;
use Holdfast\Sessions;
use Holdfast\Settings;
use Holdfast\SharedCaches;
use Illuminate\Auth\Events;
use Illuminate\Contracts\Container\Container;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Session\SessionManager as BaseManager;
use Illuminate\Support\ServiceProvider;
use Symfony\Component\HttpKernel\Exception\ConflictHttpException;

/** Registers the session driver `holdfast` and the service `Holdfast\Sessions`. Laravel discovers it automatically. */
final class HoldfastServiceProvider extends ServiceProvider
{
    private const CONFIG = __DIR__ . '/../../config/holdfast.php';

    public function register(): void
    {
        $this->mergeConfigFrom(self::CONFIG, 'holdfast');
        // Auth::shouldUse() changes the default guard during a request.
        $guard = $this->app['config']->get('auth.defaults.guard', 'web');
        $this->app->singleton(Settings::class, static function (Container $app) use ($guard): Settings {
            $values = $app['config']->get('holdfast', []);
            // Cached configuration cannot hold objects.
            if (is_string($values['fallback'] ?? null)) {
                $values['fallback'] = $app->make($values['fallback']);
            }
            $settings = new Settings($values);
            $settings->guard ??= $guard;
            $settings->logger ??= static fn (string $message) => app('log')->error($message);
            // Every session guard has remember-me cookies, and no configuration says whether a login asks for one.
            $settings->frameworkHasRememberMe = true;
            IgnoredOptions::among($settings, $values, ['user_key', 'guest_ids', 'client_ip']);
            return $settings;
        });
        $this->app->singleton(Backend::class, static fn (Container $app) => Backends::open($app[Settings::class]));
        $this->app->singleton(Sessions::class, LaravelSessions::class);
        $this->app->extend('session', static fn (BaseManager $manager): BaseManager =>
            $manager::class === BaseManager::class ? SessionManager::replacing($manager) : $manager);
    }

    public function boot(): void
    {
        $this->publishes([self::CONFIG => $this->app->configPath('holdfast.php')], 'holdfast');
        $this->app['router']->aliasMiddleware(LockSession::ALIAS, LockSession::class);
        $events = $this->app['events'];
        $events->listen(Events\Login::class, [AuthListener::class, 'onLogin']);
        $events->listen([Events\Logout::class, Events\CurrentDeviceLogout::class], [AuthListener::class, 'onLogout']);
        $events->listen(Events\Failed::class, [AuthListener::class, 'onFailure']);
        $events->listen(Events\OtherDeviceLogout::class, [AccountListener::class, 'onOtherDeviceLogout']);
        $events->listen('eloquent.updated: *', [AccountListener::class, 'onModelUpdate']);
        $events->listen('eloquent.deleted: *', [AccountListener::class, 'onModelDeletion']);
        // An exception that escapes the kernel skips RequestHandled, and Octane's worker lives on.
        $events->listen('Laravel\Octane\Events\WorkerErrorOccurred', static function (): void {
            LaravelSessions::openStore()?->closeRequest();
        });
        $events->listen(RequestHandled::class, static function (RequestHandled $event): void {
            LaravelSessions::openStore()?->finishRequest($event->response);
            // Middleware can make an error page public too.
            $error = $event->response->exception ?? null;
            if ($error instanceof UnavailableException || $error instanceof SessionLimitException) {
                SharedCaches::exclude($event->response);
            }
        });
        $this->callAfterResolving(ExceptionHandler::class, static function (ExceptionHandler $handler): void {
            if (method_exists($handler, 'map')) {
                $handler->map(UnavailableException::class, static fn (UnavailableException $error)
                    => HttpErrors::from($error));
            }
            // Unlike map(), this leaves the exception to a callback that the app has registered first.
            if (method_exists($handler, 'renderable')) {
                $handler->renderable(static fn (SessionLimitException $rejection, mixed $request) =>
                    $handler->render($request, new ConflictHttpException($rejection::PUBLIC_MESSAGE)));
            }
        });
    }
}
