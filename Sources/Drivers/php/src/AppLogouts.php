<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast;

use Holdfast\Backend\Backend;

/**
 * An automatic revocation that spares other apps cannot leave the user's logout marker. It logs out a marker user
 * instead, whose name depends on the app's label, and adoptions check that marker.
 *
 * @internal
 */
final class AppLogouts
{
    public function __construct(private Backend $backend, private Settings $settings)
    {
    }

    public function record(string $user, ?string &$state): void
    {
        $this->backend->logoutAll(self::markerUser($this->settings->label->current(), $user), null, $state);
    }

    /**
     * @param array<string> $users
     * @return ?string A marker user that has been logged out for one of these users.
     */
    public function findRevoked(array $users): ?string
    {
        $wasUnnamed = $this->settings->namespace === null || $this->settings->namespaceSince !== null;
        foreach ($wasUnnamed ? $this->settings->label?->ofAutomaticRevocations() ?? [] : [] as $label) {
            foreach ($users as $user) {
                if ($this->isRevoked($name = self::markerUser($label, $user))) {
                    return $name;
                }
            }
        }
        return null;
    }

    /** Only an adoption reveals a logout marker. */
    private function isRevoked(string $name): bool
    {
        $options = ['USER' => [$name], 'IDLE' => [1], 'ABSOLUTE' => [1]];
        return !$this->backend->adopt(Session::generateId(), 'probe', $options);
    }

    private static function markerUser(string $label, string $user): string
    {
        return 'holdfast-logout:' . substr(hash('sha256', "$label $user"), 0, 32);
    }
}
