<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace LaravelApp;

use Illuminate\Database\Eloquent\SoftDeletes;
use Illuminate\Foundation\Auth\User;

/** The user model of the package tests. */
final class Account extends User
{
    use SoftDeletes;

    public $incrementing = false;
    protected $keyType = 'string';
    protected $guarded = [];
}
