<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Symfony\Component\HttpKernel\Bundle\Bundle;

/** Provides the services `holdfast.storage_factory` and `Holdfast\Sessions`, configured under the key `holdfast`. */
final class HoldfastBundle extends Bundle
{
    public function getContainerExtension(): HoldfastExtension
    {
        return new HoldfastExtension();
    }
}
