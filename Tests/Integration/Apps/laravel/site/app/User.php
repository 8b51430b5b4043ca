<?php

// SPDX-License-Identifier: Apache-2.0

declare(strict_types=1);

namespace App;

class User extends \Illuminate\Foundation\Auth\User
{
    protected $guarded = [];
}
