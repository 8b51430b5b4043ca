<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use Illuminate\Contracts\Console\Kernel;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Output\ConsoleOutput;

exit((require __DIR__ . '/bootstrap/app.php')->make(Kernel::class)->handle(new ArgvInput(), new ConsoleOutput()));
