<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Exception;

/** The daemon is too old for a feature that the app uses. */
final class UnsupportedException extends HoldfastException
{
}
