<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// Loads the package in apps that do not use Composer. Like Composer's loader, this one goes first: a system's packages
// can register a hundred loaders, which each of the package's classes would have to pass.
spl_autoload_register(static function (string $class): void {
    if (str_starts_with($class, 'Holdfast\\')) {
        $file = __DIR__ . '/src/' . strtr(substr($class, strlen('Holdfast\\')), '\\', '/') . '.php';
        // realpath() is cached across requests, which saves a system call per class. It does not look into a phar.
        if (realpath($file) || is_file($file)) {
            require $file;
        }
    }
}, prepend: true);
