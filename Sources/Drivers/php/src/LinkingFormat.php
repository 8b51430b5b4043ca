<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

/** @internal A format whose sessions can hold several logins. */
interface LinkingFormat extends MergingFormat
{
    /**
     * @param array<mixed> $values
     * @return list<string> Everyone who is logged in.
     */
    public function loginsOf(array $values): array;

    /**
     * Returns the data with this value under `LinkedLogins::KEY`.
     *
     * @param array<string> $ids
     */
    public function withLinks(string $data, array $ids): string;
}
