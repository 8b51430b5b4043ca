<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Symfony\Component\HttpFoundation\Request;
use SymfonyApp\Kernel;

require __DIR__ . '/autoload.php';

$kernel = new Kernel(getenv('APP_LEGACY') ? 'legacy' : 'prod', false);
$response = $kernel->handle($request = Request::createFromGlobals());
$response->send();
$kernel->terminate($request, $response);
