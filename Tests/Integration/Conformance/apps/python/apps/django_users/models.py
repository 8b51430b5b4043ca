# SPDX-License-Identifier: Apache-2.0
"""A user model that needs no database: every name is a user."""
from django.contrib.auth.base_user import AbstractBaseUser
from django.db import models


class User(AbstractBaseUser):
    USERNAME_FIELD = "name"
    name = models.TextField(primary_key=True)
    # Django would save this field at each login.
    last_login = None


class Backend:
    def get_user(self, name):
        return User(pk=name)
