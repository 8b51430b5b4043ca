# SPDX-License-Identifier: Apache-2.0
"""Flask's sessions as Holdfast's own.

    from holdfast_flask import Holdfast
    holdfast = Holdfast(app, socket="/run/holdfast/holdfast.sock")   # lock=True: requests of a session wait

    holdfast.login("ann")          # in a view, when the password was right: the session gets another id
    holdfast.logout()              # ends it
    holdfast.devices("ann")        # the user's sessions; holdfast.end("ann", handle) ends one
    holdfast.log_out_everywhere("ann", but_here=True)

`flask.session` is read at its first use and written once, if it changed. Without the lock, what parallel requests changed
is put together key by key. A login costs the user's parallel requests nothing. Flask's settings for the cookie hold.
"""
import contextlib

import flask
import redis
from flask.json.tag import TaggedJSONSerializer
from flask.sessions import SessionInterface, SessionMixin
from redis.backoff import NoBackoff
from redis.retry import Retry

MERGES_MAX = 10
LOCK_MILLISECONDS = 30_000
WAIT_MILLISECONDS = 15_000
MISSING = object()
# Debian 12 has redis-py 4, which knows no other.
PROTOCOL = {"protocol": 2} if int(redis.__version__.partition(".")[0]) >= 5 else {}


def _word(error):
    return str(error).partition(" ")[0]


class Session(SessionMixin):
    """Looks like a dictionary, and asks Holdfast when it is used first."""
    def __init__(self, holdfast, key):
        self.holdfast, self.key = holdfast, key
        self.values = self.read = self.version = None
        self.was_permanent = False  # As its cookie says.
        self.lock = None  # The id that is locked, and by which token.
        self.user = None  # To be logged in as, when it is written.
        self.is_cleared = False  # This ends it. Taking out the last message does not: others may have written.
        self.is_over = False  # Another request has logged in or out meanwhile: what this one changes is dropped.

    def _loaded(self):
        if self.values is None:
            self.values, self.read = {}, self.holdfast.dumps({})
            try:
                if self.key:
                    self.holdfast.load(self)
            except Exception:
                self.values = None  # Nobody knows what is there: nothing is written over it.
                raise
        return self.values

    def __getitem__(self, key):
        return self._loaded()[key]

    def __setitem__(self, key, value):
        self._loaded()[key] = value

    def __delitem__(self, key):
        del self._loaded()[key]

    def __iter__(self):
        return iter(self._loaded())

    def __len__(self):
        return len(self._loaded())

    def clear(self):
        self._loaded().clear()
        self.is_cleared = True

    @property
    def accessed(self):
        return self.values is not None

    @accessed.setter
    def accessed(self, _):
        """Flask notes it; it is known here."""


class Holdfast(SessionInterface):
    def __init__(self, app, socket="/run/holdfast/holdfast.sock", lock=False, days=30):
        self.redis = redis.Redis(unix_socket_path=socket, socket_timeout=25, retry=Retry(NoBackoff(), 0), **PROTOCOL)
        self.lock, self.days = lock, days
        self.dumps = lambda values: TaggedJSONSerializer().dumps(values).encode()
        self.loads = TaggedJSONSerializer().loads
        app.session_interface = self
        app.register_error_handler(redis.ResponseError, self._unavailable)
        app.register_error_handler(redis.ConnectionError, self._unavailable)
        # In debug mode a bug in a view goes on to the debugger, and no session is saved.
        app.teardown_request(lambda _: self._unlock(flask.session))

    def call(self, *words):
        """One `SESSION` command. A connection that a restart of the daemon has closed is opened again, once: each
        command may be sent twice."""
        try:
            return self.redis.execute_command(*words)
        except redis.ConnectionError:
            return self.redis.execute_command(*words)

    @staticmethod
    def _unavailable(error):
        """While there is no master nobody is logged out: the page comes a moment later."""
        if not isinstance(error, redis.ConnectionError) and _word(error) not in ("NOMASTER", "OVERLOADED"):
            raise error
        return flask.Response(
            "Back in a moment, please reload. You are still logged in.", 503, {"Retry-After": "2"}, mimetype="text/plain")

    # What Flask calls.

    def open_session(self, app, request):
        return Session(self, request.cookies.get(self.get_cookie_name(app)))

    def save_session(self, app, session, response):
        try:
            if session.accessed or session.user:
                self._save(app, session, response)
        except (redis.ResponseError, redis.ConnectionError) as error:
            sorry = self._unavailable(error)
            response.set_data(sorry.get_data())
            response.status_code = sorry.status_code
            response.headers["Retry-After"] = sorry.headers["Retry-After"]
        finally:
            self._unlock(session)

    def _lock(self, key, tries=3):
        """Answers the lock's token. A slow page may hold it for longer than one wait."""
        try:
            return self.call("SESSION.LOCK", key, "TTL", LOCK_MILLISECONDS, "WAIT", WAIT_MILLISECONDS)[0]
        except redis.ResponseError as error:
            if _word(error) != "LOCKBUSY" or tries == 1:
                raise
            return self._lock(key, tries - 1)

    def _unlock(self, session):
        if session.lock:
            with contextlib.suppress(redis.RedisError):  # It ends by itself.
                self.call("SESSION.UNLOCK", *session.lock)
            session.lock = None

    def _save(self, app, session, response):
        response.vary.add("Cookie")
        self._write(app, session)
        if session.is_over:
            return
        name = self.get_cookie_name(app)
        options = {"domain": self.get_cookie_domain(app), "path": self.get_cookie_path(app),
                   "secure": self.get_cookie_secure(app), "httponly": self.get_cookie_httponly(app),
                   "samesite": self.get_cookie_samesite(app)}
        if hasattr(self, "get_cookie_partitioned"):  # Since Flask 3.1.
            options["partitioned"] = self.get_cookie_partitioned(app)
        if session.key is None:
            if name in flask.request.cookies:
                response.delete_cookie(name, **options)
        elif session.key != flask.request.cookies.get(name) or session.permanent != session.was_permanent or (
                session.permanent and app.config["SESSION_REFRESH_EACH_REQUEST"]):
            response.set_cookie(name, session.key, expires=self.get_expiration_time(app, session), **options)

    def load(self, session):
        try:
            if self.lock:
                session.lock = (session.key, self._lock(session.key))
            self._take(session, self.call("SESSION.GET", session.key, "REASON"))
        except redis.ResponseError as error:
            if _word(error) != "NOSESSION":
                raise
            # The cookie of a request beside a login must not replace the new one.
            session.is_over = str(error).startswith("NOSESSION regenerated")
            session.key = None

    def _take(self, session, found):
        session.read, session.version, session.values = found[0], found[1], self.loads(found[0])
        session.was_permanent = session.permanent
        session.key = (found[4] or session.key.encode()).decode()

    def _write(self, app, session):
        data = self.dumps(session._loaded())
        options = ["IDLE", int(app.permanent_session_lifetime.total_seconds()), "ABSOLUTE", self.days * 86_400,
                   *(["USER", session.user] if session.user else [])]
        if session.is_over:
            if not session.user:
                return
            session.is_over, session.key = False, None  # Whoever logs in gets a session.
        if session.key is None:
            if session.values or session.user:
                session.key = self.call("SESSION.CREATE", data, *options)[0].decode()
        elif session.is_cleared and not session.values and not session.user:
            self.call("SESSION.DESTROY", session.key)
            session.key = None
        elif session.user:
            login = ["LOGIN", *options]
            made = self._change(session, data, lambda data: ["SESSION.REGENERATE", session.key, "DATA", data, *login])
            session.key = (made or self.call("SESSION.CREATE", data, *options))[0].decode()
        elif data != session.read:
            session.is_over = not self._change(session, data, lambda data: ["SESSION.SET", session.key, data])
        elif session.permanent and app.config["SESSION_REFRESH_EACH_REQUEST"]:
            # The cookie is to be sent again: not where a login has replaced it meanwhile.
            found = self.call("SESSION.GET", session.key, "NOTOUCH")
            session.is_over = found is None or found[4] is not None

    def _change(self, session, data, command):
        """Writes over what it has read; where somebody else has written since, over that. None: it has ended."""
        for _ in range(MERGES_MAX):
            token = ["TOKEN", session.lock[1]] if session.lock else []
            try:
                return self.call(*command(data), "VERSION", session.version, *token)
            except redis.ResponseError as error:
                if _word(error) == "NOSESSION":
                    return None
                if _word(error) == "LOCKLOST":
                    session.lock = None  # Its time was over, or the daemon was restarted: the version tells the rest.
                    continue
                if _word(error) == "UNREPLICATED":
                    return session.version + 1  # The master has it: no page fails for a replica that is down.
                if _word(error) != "CONFLICT":
                    raise
            mine, before = session.values, self.loads(session.read)
            if not (found := self.call("SESSION.GET", session.key)):
                return None
            self._take(session, found)
            for key in mine.keys() | before.keys():
                if mine.get(key, MISSING) != before.get(key, MISSING):
                    session.values.pop(key, None)
                    session.values.update({key: mine[key]} if key in mine else {})
            data = self.dumps(session.values)
        raise RuntimeError("the session is written by too many requests at a time: use lock=True")

    # What views call.

    def login(self, user):
        """The session is the user's from here on, under another id."""
        flask.session._loaded()
        flask.session.user = str(user)

    def logout(self):
        """Ends the session. What is put into it from here on, such as a message, begins another one."""
        flask.session.clear()
        if flask.session.key:
            self.call("SESSION.DESTROY", flask.session.key)
        flask.session.key = flask.session.user = None
        flask.session.is_over = False

    def devices(self, user):
        """The user's sessions: dictionaries of handle, created, seen, ttl, ip, meta (times in ms)."""
        rows, cursor, names = [], 0, ("handle", "created", "seen", "ttl", "ip", "meta")
        while True:
            cursor, page = self.call("SESSION.LIST", user, "CURSOR", cursor)
            rows += [dict(zip(names, (v.decode() if isinstance(v, bytes) else v for v in row))) for row in page]
            if cursor == b"0":
                return rows

    def end(self, user, handle):
        return self.call("SESSION.KILL", user, handle)[0] == 1

    def log_out_everywhere(self, user, but_here=False):
        kept = ["EXCEPT", flask.session.key] if but_here and flask.session.key else []
        return self.call("SESSION.LOGOUTALL", user, *kept)[0]
