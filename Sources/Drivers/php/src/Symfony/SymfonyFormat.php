<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace Holdfast\Symfony;

use Holdfast\Changes;
use Holdfast\LinkedLogins;
use Holdfast\LinkingFormat;
use Holdfast\PhpSerializer;
use Symfony\Component\Security\Core\Authentication\Token\SwitchUserToken;
use Symfony\Component\Security\Core\Authentication\Token\TokenInterface;

/** @internal Symfony's bags in the format of PHP's session extension, as its native storage writes them. */
final class SymfonyFormat implements LinkingFormat
{
    public const ATTRIBUTES = '_sf2_attributes';
    private const FLASHES = '_symfony_flashes';

    public function __construct(private string $metadataKey = '_sf2_meta')
    {
    }

    public function decode(string $data): ?array
    {
        return PhpSerializer::decode($data, true);
    }

    public function userOf(array $values): ?string
    {
        return $this->loginsOf($values)[0] ?? null;
    }

    public function loginsOf(array $values): array
    {
        return self::usersOf(self::tokensOf($values));
    }

    public function withLinks(string $data, array $ids): string
    {
        return PhpSerializer::encode([LinkedLogins::KEY => $ids] + $this->decode($data));
    }

    /** Merges the keys of each bag. */
    public function merge(string $mine, string $base, string $theirs): ?string
    {
        [$mine, $base, $theirs] = array_map([$this, 'decode'], [$mine, $base, $theirs]);
        if ($mine === null || $base === null || $theirs === null) {
            return null;
        }
        $values = (new Changes($base, $mine))->applyTo($theirs);
        foreach (array_filter($mine + $base, 'is_array') as $key => $_) {
            $changes = new Changes((array) ($base[$key] ?? []), (array) ($mine[$key] ?? []));
            $values[$key] = $changes->applyTo((array) ($theirs[$key] ?? []));
        }
        return PhpSerializer::encode($values);
    }

    public function appChanges(string $data, string $base): ?Changes
    {
        // Every page removes the flash messages that it shows, and the firewall stores its refreshed token.
        $isRoutine = static fn (string $key, bool $isRemoval): bool
            => str_starts_with($key, self::FLASHES) ? $isRemoval : str_starts_with($key, '_security');
        return (new Changes($this->flatten($base), $this->flatten($data)))->without($isRoutine);
    }

    public function unwrap(string $value): ?string
    {
        return $value;
    }

    /**
     * @param array<mixed> $values
     * @return array<string, string> The serialized security token of each firewall.
     */
    public static function tokensOf(array $values): array
    {
        $attributes = (array) ($values[self::ATTRIBUTES] ?? []);
        $keys = preg_grep('/^_security_/', array_keys($attributes));
        return array_filter(array_intersect_key($attributes, array_flip($keys)), 'is_string');
    }

    /**
     * @param array<string, string> $tokens
     * @return list<string>
     */
    public static function usersOf(array $tokens): array
    {
        $users = [];
        foreach ($tokens as $serialized) {
            try {
                $token = @unserialize($serialized);
                if ($token instanceof TokenInterface && $token->getUser() !== null) {
                    $users[] = self::userOfToken($token);
                }
            } catch (\Throwable) {
                // The user's class has changed since the login. Symfony discards such a token.
            }
        }
        return $users;
    }

    /** An impersonated session still belongs to the user who logged in. */
    public static function userOfToken(TokenInterface $token): string
    {
        return ($token instanceof SwitchUserToken ? $token->getOriginalToken() : $token)->getUserIdentifier();
    }

    /** @return array<mixed> The attributes, and the keys of other bags after the bag's name. */
    private function flatten(string $data): array
    {
        $bags = PhpSerializer::decode($data, false) ?? [];
        $values = (array) ($bags[self::ATTRIBUTES] ?? []);
        unset($bags[self::ATTRIBUTES], $bags[$this->metadataKey], $bags[LinkedLogins::KEY]);
        foreach (array_filter($bags, 'is_array') as $name => $bag) {
            foreach ($bag as $key => $value) {
                $values["$name/$key"] = $value;
            }
        }
        return $values;
    }
}
