# SPDX-License-Identifier: Apache-2.0
"""The settings of a new Django project, with django-allauth and Holdfast."""
import datetime
import os

SECRET_KEY = "for tests"
ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "mysite.urls"
INSTALLED_APPS = [
    "django.contrib.auth", "django.contrib.contenttypes", "django.contrib.humanize", "django.contrib.messages",
    "django.contrib.sessions", "allauth", "allauth.account", "allauth.mfa", "allauth.usersessions", "channels",
]
MIDDLEWARE = [
    "django.middleware.security.SecurityMiddleware",
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
    "allauth.account.middleware.AccountMiddleware",
    "allauth.usersessions.middleware.UserSessionsMiddleware",
]
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True, "OPTIONS": {
    "context_processors": ["django.template.context_processors.request", "django.contrib.auth.context_processors.auth",
                           "django.contrib.messages.context_processors.messages"]}}]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "HOST": os.environ["APP_DATABASE"],
                         "NAME": "postgres", "USER": "app"}}
LOGGING = {"version": 1, "disable_existing_loggers": False, "root": {"handlers": ["stderr"]},
           "handlers": {"stderr": {"class": "logging.StreamHandler"}}}
AUTHENTICATION_BACKENDS = ["allauth.account.auth_backends.AuthenticationBackend"]
ACCOUNT_EMAIL_VERIFICATION = "none"
USERSESSIONS_TRACK_ACTIVITY = True

# The tests log in many times within a few seconds.
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
ACCOUNT_RATE_LIMITS = False
MFA_TOTP_TOLERANCE = 10

if not os.environ.get("APP_STOCK"):
    INSTALLED_APPS.append("holdfast_django")
    MIDDLEWARE[1] = "holdfast_django.SessionMiddleware"
    SESSION_ENGINE = "holdfast_django"
    HOLDFAST_NAMESPACE = "shop"
    HOLDFAST_URL = os.environ["APP_URL"]
    HOLDFAST_SESSION_BIND = "enforce"
    HOLDFAST_FALLBACK = "holdfast_django.database_sessions"
    HOLDFAST_FALLBACK_SINCE = datetime.date.today()
