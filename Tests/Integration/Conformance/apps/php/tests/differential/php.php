<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

// These select the store, so they cannot be compared between stores.
const NOT_COMPARED = ['session_module_name', 'session_save_path', 'session_set_save_handler'];

/** Reads another session in the only way that PHP offers, and returns to the visitor's own. */
function lookUp(string $id): array
{
    $own = session_id();
    session_write_close();
    session_id($id);
    session_start(['read_and_close' => true]);
    $values = $_SESSION;
    session_id($own);
    session_start();
    return $values;
}

ini_set('session.serialize_handler', QUERY['seed'] % 2 ? 'php' : 'php_serialize');
// The driver's default attributes, which session_get_cookie_params() reports.
session_set_cookie_params(['httponly' => true, 'samesite' => 'Lax']);
$settings = ['url' => getenv('APP_URL'), 'user_key' => 'user_id'];
$settings += QUERY['driver'] === 'previous' ? [] : ['namespace' => '-'];
$sessions = QUERY['driver'] === 'stock' ? null : Holdfast\PhpSessions::start($settings);
$sessions ?? session_start(['save_path' => getenv('APP_GATES'), 'use_strict_mode' => 1]);

echo perform([
    'set' => fn ($key, $value) => $_SESSION[$key] = $value,
    'set nested' => fn ($key, $value) => $_SESSION['tree'][$key][] = $value,
    'set by reference' => function ($key): void {
        $_SESSION['alias'] = &$_SESSION[$key];
    },
    'replace' => fn ($key, $value) => $_SESSION = [$key => $value],
    'unset' => function ($key): void {
        unset($_SESSION[$key]);
    },
    'guest' => fn () => $_SESSION['user_id'] = 0,
    'assign a user' => fn ($key) => $_SESSION['user_id'] = "user $key",
    'log in' => function ($key) use ($sessions): void {
        $sessions ? $sessions->login("user $key") : [session_regenerate_id(true), $_SESSION['user_id'] = "user $key"];
    },
    'log out' => function () use ($sessions): void {
        $sessions ? $sessions->logout() : [$_SESSION = [], session_regenerate_id(true)];
    },
    'look up' => fn () => lookUp(session_create_id()),
    'look up the old id' => function (): void {
        $old = session_id();
        session_regenerate_id();
        mayDiffer('old-id', lookUp($old) !== []);
    },
    'session_regenerate_id' => fn ($key, $value) => session_regenerate_id((bool) $value),
    'session_write_close session_start' => fn () => [session_write_close(), session_start()],
    'session_commit session_id' => function (): void {
        $id = session_id();
        session_commit();
        session_start();
        mayDiffer('new-id', $id === session_id());
    },
    // After a rotation, PHP's handlers have no data to return to until the next write.
    'session_abort' => fn ($key) => [
        session_commit(), session_start(), $_SESSION[$key] = 'dropped', session_abort(), session_start(),
    ],
    'session_reset' => fn ($key) => [session_commit(), session_start(), $_SESSION[$key] = 'dropped', session_reset()],
    'reset after a rotation' => function (): void {
        $values = $_SESSION;
        session_regenerate_id(true);
        session_reset();
        mayDiffer('old-id', $_SESSION === []);
        $_SESSION = $values;
    },
    'session_destroy' => function (): array {
        $results = [session_destroy(), session_start()];
        // PHP returns to the cookie's id, which a rotation earlier in this request may have left alive.
        mayDiffer('old-id', $_SESSION !== [] && QUERY['driver'] === 'stock' && session_unset());
        return $results;
    },
    'session_unset' => fn () => session_unset(),
    'session_encode session_decode' => fn () => [$data = session_encode(), $data && session_decode($data)],
    'session_create_id' => fn () => str_starts_with(session_create_id('app-'), 'app-'),
    'session_gc session_register_shutdown' => fn () => [is_int(session_gc()), session_register_shutdown()],
    'session_name session_status session_cache_limiter session_cache_expire'
        => fn () => [session_name(), session_status(), session_cache_limiter(), session_cache_expire()],
    'session_set_cookie_params session_get_cookie_params'
        => fn () => [session_commit(), session_set_cookie_params(600), session_start(), session_get_cookie_params()],
], fn () => $_SESSION, array_diff(get_extension_funcs('session'), NOT_COMPARED));
