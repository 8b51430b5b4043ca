<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use App\User;
use Holdfast\Sessions;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Hash;
use Illuminate\Support\Facades\Route;

Route::get('/ready', fn () => '');
Route::post('/test/users', fn (Request $request) => [
    'id' => User::create(['name' => $request->name, 'password' => Hash::make($request->password)])->id,
]);

Route::middleware('web')->group(function (): void {
    Route::get('/me', fn () => ['user' => Auth::user()?->name]);
    Route::get('/login', ['as' => 'login', fn () => ['token' => csrf_token()]]);
    Route::post('/login', function (Request $request) {
        abort_unless(Auth::attempt($request->only('name', 'password'), $request->boolean('remember')), 422);
        $request->session()->regenerate();
        return redirect()->intended('/me');
    });
});

Route::middleware(['web', 'auth'])->group(function (): void {
    Route::post('/logout', function (Request $request) {
        Auth::logout();
        $request->session()->invalidate();
        $request->session()->regenerateToken();
        return [];
    });
    Route::post('/password', fn (Request $request) => [
        $request->user()->update(['password' => Hash::make($request->password)]),
    ]);
    Route::post('/logout-other-devices', function (Request $request) {
        Auth::logoutOtherDevices($request->password);
        return [];
    });
    Route::get('/devices', fn (Sessions $sessions) => $sessions->devices());
    Route::post('/revoke', fn (Request $request, Sessions $sessions) => [$sessions->revoke($request->handle)]);
    Route::post('/logout-everywhere', fn (Sessions $sessions) => [
        'count' => $sessions->logoutEverywhere(Auth::user()),
        'state' => $sessions->revocationState(),
    ]);
});
