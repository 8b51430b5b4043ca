# SPDX-License-Identifier: Apache-2.0
"""The recipes under test, and the outcome that each one's page promises."""
from dataclasses import dataclass

from manual import Section

NATIVE = "Native sessions"
ECOSYSTEMS = {"php": "php", "laravel": "php", "symfony": "php", "django": "python", "flask": "python",
              "starlette": "python", "rack": "ruby", "rails": "ruby", "express": "node"}


@dataclass(frozen=True)
class Recipe:
    framework: str
    variant: str  # Tells the framework's app which of the section's code blocks and advice to follow.
    section: Section
    outage_status: int = 503
    locks: bool = False
    is_control: bool = False  # The outage must replace the cookie.

    @property
    def name(self):
        return f"{self.framework}-{self.variant}"

    def states_outage_status(self):
        section = Section("native-sessions.md", "Requests") if self.section.heading == NATIVE else self.section
        return str(self.outage_status) in section.text()


def native(framework, page):
    return Recipe(framework, "native", Section(page, NATIVE), locks=True)


PHPREDIS = Section("php-sessions.md", "phpredis")
RECIPES = [
    Recipe("php", "phpredis", PHPREDIS, locks=True),
    Recipe("php", "without-header-remove", PHPREDIS, is_control=True),
    native("php", "php-sessions.md"),
    Recipe("laravel", "phpredis", Section("laravel.md", "Laravel's Redis driver")),
    Recipe("laravel", "predis", Section("laravel.md", "Laravel's Redis driver")),
    native("laravel", "laravel.md"),
    Recipe("symfony", "handler", Section("symfony.md", "Symfony's Redis handler")),
    Recipe("symfony", "phpredis", Section("symfony.md", "Symfony's Redis handler"), locks=True),
    native("symfony", "symfony.md"),
    Recipe("django", "cache", Section("django.md", "Cache sessions"), 500),
    Recipe("django", "django-redis", Section("django.md", "Cache sessions"), 500),
    native("django", "django.md"),
    Recipe("flask", "flask-session", Section("flask.md", "Flask-Session"), 500),
    Recipe("flask", "middleware", Section("flask.md", "Flask-Session")),
    native("flask", "flask.md"),
    Recipe("starlette", "starsessions", Section("fastapi-starlette.md", "starsessions"), 500),
    native("starlette", "fastapi-starlette.md"),
    Recipe("rack", "redis-rack", Section("rack.md", "redis-rack")),
    native("rack", "rack.md"),
    Recipe("rails", "redis-actionpack", Section("rails.md", "Redis session stores")),
    native("rails", "rails.md"),
    native("express", "express.md"),
]
