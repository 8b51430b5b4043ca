<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Illuminate\Contracts;
use Illuminate\Foundation;

require_once 'Illuminate/autoload.php';
require_once __DIR__ . '/../../common.php';

$app = new Foundation\Application(dirname(__DIR__));
// Debian's packages of newer versions lack the framework's default configuration.
method_exists($app, 'dontMergeFrameworkConfiguration') && $app->dontMergeFrameworkConfiguration();
$app->singleton(Contracts\Http\Kernel::class, Foundation\Http\Kernel::class);
$app->singleton(Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
// One file stands in for the usual config directory.
$app->afterBootstrapping(Foundation\Bootstrap\LoadConfiguration::class, function ($app): void {
    $app['config']->set(require __DIR__ . '/config.php');
});
return $app;
