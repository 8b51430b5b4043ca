<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

require_once 'Symfony/Bundle/FrameworkBundle/autoload.php';
require_once 'Symfony/Bundle/SecurityBundle/autoload.php';
require_once __DIR__ . '/../common.php';

// The container is compiled once, so it reads the settings from the environment.
$_ENV['HOLDFAST'] = json_encode(holdfastSettings());
