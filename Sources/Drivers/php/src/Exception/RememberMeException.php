<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Exception;

/** The sessions were revoked, but the app has no hook that keeps a remember-me cookie from logging in again. */
final class RememberMeException extends HoldfastException
{
}
