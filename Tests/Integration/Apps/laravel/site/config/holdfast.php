<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

return [
    'bind' => 'enforce',
    'fallback' => Holdfast\Laravel\DatabaseFallback::class,
    'since' => env('SWITCH_DATE'),
];
