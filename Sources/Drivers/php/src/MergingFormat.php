<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** @internal A format in which the changes of two requests can be combined. */
interface MergingFormat extends Format
{
    /** Applies the difference between `$base` and `$mine` to `$theirs`. Returns null if that is not possible. */
    public function merge(string $mine, string $base, string $theirs): ?string;

    /** The difference between `$base` and `$data`, apart from the framework's own bookkeeping. Null if unreadable. */
    public function appChanges(string $data, string $base): ?Changes;
}
