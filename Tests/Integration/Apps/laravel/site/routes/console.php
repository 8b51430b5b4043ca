<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

use App\User;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Hash;
use Illuminate\Support\Facades\Schema;

Artisan::command('tables:create', function () {
    touch(base_path('database.sqlite'));
    foreach (['users', 'api_clients'] as $name) {
        Schema::create($name, function (Blueprint $table): void {
            $table->id();
            $table->string('name')->unique();
            $table->string('password');
            $table->rememberToken();
            $table->timestamps();
        });
    }
    Schema::create('sessions', function (Blueprint $table): void {
        $table->string('id')->primary();
        $table->foreignId('user_id')->nullable();
        $table->string('ip_address', 45)->nullable();
        $table->text('user_agent')->nullable();
        $table->text('payload');
        $table->integer('last_activity');
    });
});

Artisan::command('password:reset {name}', function (string $name) {
    User::firstWhere('name', $name)->update(['password' => Hash::make('new')]);
});

Artisan::command('password:transact {name} {end}', function (string $name, string $end) {
    DB::beginTransaction();
    User::firstWhere('name', $name)->update(['password' => Hash::make('new')]);
    $end === 'commit' ? DB::commit() : DB::rollBack();
});

// Neither change is a new password for this user.
Artisan::command('password:keep {name}', function (string $name) {
    ($user = User::firstWhere('name', $name))->update(['updated_at' => now()->addDay()]);
    $client = new class (['id' => $user->id, 'name' => $name, 'password' => 'old']) extends User {
        protected $table = 'api_clients';
    };
    $client->save();
    $client->update(['password' => 'new']);
});

Artisan::command('sessions:audit', function (Holdfast\Sessions $sessions) {
    $sessions->onRevocation(function (Holdfast\RevocationEvent $event) {
        $this->line(json_encode($event));
    });
});
