<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace App;

use Illuminate\Support\ServiceProvider;

final class RouteProvider extends ServiceProvider
{
    public function boot(): void
    {
        require base_path('routes/web.php');
        if ($this->app->runningInConsole()) {
            require base_path('routes/console.php');
        }
    }
}
