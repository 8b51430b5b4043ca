# SPDX-License-Identifier: Apache-2.0
"""Django's sessions as Holdfast's own.

    MIDDLEWARE = [..., "holdfast_django.SessionMiddleware", ...]   # in place of Django's
    SESSION_ENGINE = "holdfast_django"
    HOLDFAST_SOCKET = "/run/holdfast/holdfast.sock"
    HOLDFAST_SESSION_LOCK = False   # True: requests of one session wait for each other
    HOLDFAST_SESSION_DAYS = 30      # A session ends after so many days, however often it is used.

A session is read at its first use and written once, if it changed. Without the lock, what parallel requests changed is
put together key by key. A login (`django.contrib.auth.login`) gives the session another id, counts it as its user's, and
costs the user's parallel requests nothing. Settings that Django has for sessions hold.
"""
import contextlib
import functools

import redis
from django.conf import settings
from django.contrib.sessions.backends.base import SessionBase, UpdateError
from django.contrib.sessions.exceptions import SessionInterrupted
from django.contrib.sessions.middleware import SessionMiddleware as DjangoMiddleware
from django.http import HttpResponse
from redis.backoff import NoBackoff
from redis.retry import Retry

MERGES_MAX = 10
LOCK_MILLISECONDS = 30_000
WAIT_MILLISECONDS = 15_000
MISSING = object()
# Debian 12 has redis-py 4, which knows no other.
PROTOCOL = {"protocol": 2} if int(redis.__version__.partition(".")[0]) >= 5 else {}


@functools.cache
def _redis():
    return redis.Redis(unix_socket_path=getattr(settings, "HOLDFAST_SOCKET", "/run/holdfast/holdfast.sock"),
                       socket_timeout=25, retry=Retry(NoBackoff(), 0), **PROTOCOL)


def call(*words):
    """One `SESSION` command. A connection that a restart of the daemon has closed is opened again, once: each command
    may be sent twice."""
    try:
        return _redis().execute_command(*words)
    except redis.ConnectionError:
        return _redis().execute_command(*words)


def _word(error):
    return str(error).partition(" ")[0]


def _lock(key, tries=3):
    """Answers the lock's token. A slow page may hold it for longer than one wait."""
    try:
        return call("SESSION.LOCK", key, "TTL", LOCK_MILLISECONDS, "WAIT", WAIT_MILLISECONDS)[0]
    except redis.ResponseError as error:
        if _word(error) != "LOCKBUSY" or tries == 1:
            raise
        return _lock(key, tries - 1)


class SessionStore(SessionBase):
    def __init__(self, session_key=None):
        super().__init__(session_key)
        self._version = self._read = self._user = None
        self.is_locking = False
        self.failure = None  # Why it could not be read.
        self._lock = None  # The id that is locked, and by which token.
        self._renews = False  # The next save gives it another id.
        self._is_over = False  # Another request has logged in or out meanwhile: what this one changes is dropped.

    def load(self):
        if not self.session_key:
            return {}
        try:
            if self.is_locking and not self._lock:
                self._lock = (self.session_key, _lock(self.session_key))
            found = call("SESSION.GET", self.session_key, "REASON")
        except redis.RedisError as error:
            if _word(error) != "NOSESSION":
                self.failure = error
                raise
            # The cookie of a request beside a login must not replace the new one.
            self._is_over = str(error).startswith("NOSESSION regenerated")
            if not self._is_over:
                self._session_key = None
            return {}
        values = self._take(found)
        expiry = values.get("_session_expiry")
        if isinstance(expiry, str) and self.get_expiry_age(expiry=expiry) <= 0:
            # `set_expiry` has named a time, which no use of the session puts off.
            self.delete()
            self._session_key = None
            return {}
        return values

    def _take(self, found):
        self._read, self._version = found[0], found[1]
        self._user = found[2].decode() if found[2] else None
        if found[4]:
            self._session_key = found[4].decode()
            self.modified = True  # So that the cookie is set.
        return self.serializer().loads(self._read)

    def save(self, must_create=False):
        values = self._get_session(no_load=must_create)
        user = values.get("_auth_user_id")
        if self._is_over:
            if not user:
                raise UpdateError
            must_create, self._is_over = True, False  # Whoever logs in gets a session.
        data = self.serializer().dumps(values)
        days = getattr(settings, "HOLDFAST_SESSION_DAYS", 30)
        options = ["IDLE", max(1, int(self.get_expiry_age())), "ABSOLUTE", days * 86_400,
                   *(["USER", user] if user else [])]
        if must_create or self.session_key is None:
            self._session_key = call("SESSION.CREATE", data, *options)[0].decode()
            self._version = 1
        elif self._renews or user != self._user:
            login = ["LOGIN"] if user and user != self._user else []
            # The old id ends at once. Somebody may have planted it before a login, or stolen it before a new password.
            new = ["GRACE", 0, *login, *options]
            try:
                data, made = self._write(data, lambda data: ["SESSION.REGENERATE", self.session_key, "DATA", data, *new])
                self._version += 1
            except UpdateError:
                if not login:
                    raise
                made, self._version = call("SESSION.CREATE", data, *options), 1
            self._session_key = made[0].decode()
        else:
            before = self.serializer().loads(self._read) if self._read else {}
            data, self._version = self._write(data, lambda data: ["SESSION.SET", self.session_key, data])
            if before.get("_session_expiry") != values.get("_session_expiry"):
                call("SESSION.TOUCH", self.session_key, *options[:2])
        self._read, self._user, self._renews = data, user, False

    def _write(self, data, command):
        """Writes over what it has read; where somebody else has written since, over that. Returns what was written, and
        the answer."""
        for _ in range(MERGES_MAX):
            token = ["TOKEN", self._lock[1]] if self._lock else []
            try:
                return data, call(*command(data), "VERSION", self._version, *token)
            except redis.ResponseError as error:
                if _word(error) == "CONFLICT":
                    data = self._merged(data)
                elif _word(error) == "LOCKLOST":
                    self._lock = None  # Its time was over, or the daemon was restarted: the version tells the rest.
                elif _word(error) == "NOSESSION":
                    raise UpdateError from error
                elif _word(error) == "UNREPLICATED":
                    return data, self._version + 1  # The master has it: no page fails for a replica that is down.
                else:
                    raise
        raise UpdateError

    def _merged(self, data):
        loads = self.serializer().loads
        mine, before = loads(data), loads(self._read)
        found = call("SESSION.GET", self.session_key)
        if not found:
            raise UpdateError
        theirs = self._take(found)
        for key in mine.keys() | before.keys():
            if mine.get(key, MISSING) != before.get(key, MISSING):
                theirs.pop(key, None)
                if key in mine:
                    theirs[key] = mine[key]
        self._session_cache = theirs
        return self.serializer().dumps(theirs)

    def create(self):
        self.save(must_create=True)
        self.modified = True

    def cycle_key(self):
        self._get_session()
        self._renews = self.modified = True

    async def acycle_key(self):
        await self._aget_session()
        self._renews = self.modified = True

    def exists(self, session_key):
        return bool(session_key) and call("SESSION.GET", session_key, "NOTOUCH") is not None

    def delete(self, session_key=None):
        if key := session_key or self.session_key:
            call("SESSION.DESTROY", key)

    def release(self):
        """Lets the next request of this session go on."""
        if self._lock:
            with contextlib.suppress(redis.RedisError):  # It ends by itself.
                call("SESSION.UNLOCK", *self._lock)
            self._lock = None

    @classmethod
    def clear_expired(cls):
        """Redis does that."""


class SessionMiddleware(DjangoMiddleware):
    def process_request(self, request):
        super().process_request(request)
        # Only here: outside of a request, as in tests, nobody would release the lock.
        request.session.is_locking = getattr(settings, "HOLDFAST_SESSION_LOCK", False)

    def process_response(self, request, response):
        try:
            # Where another middleware has asked for the session, its error does not come to `process_exception`.
            failure = getattr(getattr(request, "session", None), "failure", None)
            if response.status_code == 500 and (sorry := self.process_exception(request, failure)):
                return sorry
            return super().process_response(request, response)
        except SessionInterrupted:
            return response  # As it is, and without a cookie.
        except (redis.ResponseError, redis.ConnectionError) as error:
            if sorry := self.process_exception(request, error):
                return sorry
            raise
        finally:
            if hasattr(request, "session"):
                request.session.release()

    def process_exception(self, _, exception):
        """While there is no master nobody is logged out: the page comes a moment later."""
        if isinstance(exception, redis.ConnectionError) or _word(exception) in ("NOMASTER", "OVERLOADED"):
            return HttpResponse("Back in a moment, please reload. You are still logged in.", status=503,
                                headers={"Retry-After": "2"})
        return None


def devices(user):
    """The user's sessions: dictionaries of handle, created, seen, ttl, ip, meta (times in ms)."""
    rows, cursor = [], 0
    while True:
        cursor, page = call("SESSION.LIST", str(user.pk), "CURSOR", cursor)
        names = ("handle", "created", "seen", "ttl", "ip", "meta")
        rows += [dict(zip(names, (v.decode() if isinstance(v, bytes) else v for v in row))) for row in page]
        if cursor in (b"0", "0"):
            return rows


def end(user, handle):
    """Ends one of them."""
    return call("SESSION.KILL", str(user.pk), handle)[0] == 1


def log_out_everywhere(user, but=None):
    """Ends all of them, but for one session, such as `request.session`."""
    return call("SESSION.LOGOUTALL", str(user.pk), *(["EXCEPT", but.session_key] if but else []))[0]
