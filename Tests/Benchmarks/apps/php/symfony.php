<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Symfony\Component\HttpFoundation\Request;

require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require_once 'Symfony/Bundle/SecurityBundle/autoload.php';
require __DIR__ . '/shop.php';
require __DIR__ . '/src/Kernel.php';
foreach (['Authenticator', 'User', 'Users'] as $name) {
    require CONFORMANCE_APPS . "/symfony/src/$name.php";
}

// The conformance app's authenticator reads these.
$_GET = PAGE === 'login' ? ['user' => ARGUMENT, 'password' => 'right'] : [];

$kernel = new BenchmarkApp\Kernel('prod', false);
$request = Request::createFromGlobals();
$response = $kernel->handle($request);
$kernel->terminate($request, $response);
// This comes last because it ends the FastCGI request, and with it the measurement.
$response->send();
