# SPDX-License-Identifier: Apache-2.0
"""Addresses, settings, TLS, forks and ways to load the package."""
import asyncio
import os
import pathlib
import ssl
import subprocess
import sys
import tempfile
import traceback
import unittest
from unittest import mock

import redis
import support

from holdfast_sessions import ConfigurationError, SessionBusyError, is_outage
from holdfast_sessions.address import Address
from holdfast_sessions.async_client import AsyncClient
from holdfast_sessions.client import Client
from holdfast_sessions.operation import send
from holdfast_sessions.visitor import Visitor

MODULES = ("holdfast_django", "holdfast_flask", "holdfast_starlette")


def run_blocking(options, *command):
    return Client(options).run(send(*command))


def run_async(options, *command):
    async def run():
        client = AsyncClient(options)
        try:
            return await client.run(send(*command))
        finally:
            await client.close()
    return asyncio.run(run())


class SettingTests(unittest.TestCase):
    def test_valid_addresses(self):
        cases = [
            ("run/a b.sock", {"path": "run/a b.sock"}),
            (pathlib.Path("/run/a.sock"), {"path": "/run/a.sock"}),
            ("unix:///run/a%20b.sock?db=1", {"path": "/run/a b.sock"}),
            ("redis://:p%40ss@127.0.0.1:7000/3", {"host": "127.0.0.1", "port": 7000, "password": "p@ss"}),
            ("rediss://[::1]?ssl_ca_certs=ca.pem", {"host": "::1", "port": 6379, "ssl_ca_certs": "ca.pem"}),
        ]
        for url, expected in cases:
            with self.subTest(url):
                address = Address.parse(support.unnamed(url))
                self.assertEqual({name: address.arguments[name] for name in expected}, expected)
                self.assertNotIn("p@ss", repr(address))

    def test_invalid_addresses_do_not_reveal_the_password(self):
        password = support.unique()
        for url in ("http://:%s@127.0.0.1", "redis://:%s@", "redis://:%s/x@127.0.0.1", "redis://:%s@127.0.0.1:99999",
                    "redis://:%s#@127.0.0.1", "unix://%s/a.sock", "redis://127.0.0.1?decode_responses=%s", "memory://%s"):
            with self.subTest(url):
                with self.assertRaises(ConfigurationError) as raised:
                    Address.parse(support.unnamed(url % password))
                self.assertNotIn(password, "".join(traceback.format_exception(raised.exception)))

    def test_invalid_settings_are_named(self):
        cases = {"url": ["", 7], "password": [7], "timeout": [0, "5", float("nan")], "protocol": [1, "3"],
                 "days": [-1, True], "limit": [0, 1.5, 10_001], "limit_policy": ["drop"], "bind": [True],
                 "remember_cookies": ["one"], "invalidate_remember_tokens": ["name"]}
        for name, values in cases.items():
            for value in values:
                with self.subTest(name=name, value=value), self.assertRaisesRegex(ConfigurationError, name):
                    support.unnamed(**{name: value})

    def test_only_ip_addresses_are_sent(self):
        addresses = ("", None, "testclient", "127.0.0.1, 127.0.0.2", "fe80::1%lo")
        self.assertEqual([Visitor.from_request(address, None).ip for address in addresses], [None] * 4 + ["fe80::1"])


class ConnectionTests(unittest.TestCase):
    def test_passwords(self):
        for run in (run_blocking, run_async):
            with self.subTest(run.__name__):
                self.assertEqual(run(support.unnamed(support.PASSWORD_URL), "ECHO", "a"), b"a")
                password = support.unique()
                with self.assertLogs("holdfast_sessions") as log, self.assertRaises(redis.RedisError) as raised:
                    run(support.unnamed(support.PASSWORD_URL, password), "ECHO", "a")
                self.assertTrue(is_outage(raised.exception))
                self.assertIn("check the password setting", log.output[0])
                self.assertNotIn(password, log.output[0])

    def test_a_plain_redis_is_reported_without_the_session_id(self):
        relay, session_id = support.Relay(self), support.unique()
        relay.reject = "SESSION.GET"
        relay.error = f"ERR unknown command 'SESSION.GET', with args beginning with: '{session_id}'"
        for run in (run_blocking, run_async):
            with self.subTest(run.__name__):
                with self.assertLogs("holdfast_sessions") as log, self.assertRaises(redis.ResponseError) as raised:
                    run(support.unnamed(relay.path), "SESSION.GET", session_id)
                self.assertNotIn(session_id, log.output[0] + "".join(traceback.format_exception(raised.exception)))
                self.assertIn("connect to holdfastd", log.output[0])

    def test_the_log_names_the_command_that_failed_and_not_a_later_one(self):
        def refused_save():
            yield from send("SESSION.SET", support.unique(), "a", ignore=("NOSESSION",))
            yield from send("ECHO", "a")
            raise SessionBusyError("LOCKBUSY")

        options = support.unnamed(support.PASSWORD_URL)
        for run in (Client(options).run, lambda operation: asyncio.run(AsyncClient(options).run(operation))):
            with self.assertLogs("holdfast_sessions") as log, self.assertRaises(SessionBusyError):
                run(refused_save())
            self.assertIn("SESSION.SET failed", log.output[0])

    def test_tls_verifies_the_certificate_and_the_host_name(self):
        key, certificate = (os.path.join(support.FOLDER.name, name) for name in ("key.pem", "certificate.pem"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key,
                        "-out", certificate], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        port, trust = support.Relay(self, context).port, f"?ssl_ca_certs={certificate}"
        for run in (run_blocking, run_async):
            with self.subTest(run.__name__):
                self.assertEqual(run(support.unnamed(f"rediss://127.0.0.1:{port}{trust}"), "ECHO", "a"), b"a")
                for url in (f"rediss://127.0.0.1:{port}", f"rediss://localhost:{port}{trust}"):
                    self.assertRaises(redis.ConnectionError, run, support.unnamed(url), "ECHO", "a")

    def test_an_interrupted_command_leaves_no_reply_for_the_next(self):
        client, busy = Client(support.unnamed(support.URL)), support.create("{}")
        support.call("SESSION.LOCK", busy, "TTL", 60_000)
        connection = client.redis.connection_pool.make_connection()
        for target in ((redis.Redis, "parse_response"), (type(connection._parser), "read_response")):
            with self.subTest(target[1]):
                client.call("PING")
                with mock.patch.object(*target, side_effect=KeyboardInterrupt), self.assertRaises(KeyboardInterrupt):
                    client.call("SESSION.LOCK", busy, "WAIT", 500)
                self.assertEqual(client.call("ECHO", "next"), b"next")
        before = client.call("CLIENT", "ID")
        self.assertRaisesRegex(SessionBusyError, "LOCKBUSY", client.call, "SESSION.LOCK", busy)
        self.assertEqual(client.call("CLIENT", "ID"), before)

    def test_a_child_process_has_its_own_connection(self):
        options = support.unnamed(support.URL)
        blocking, asynchronous = Client(options), AsyncClient(options)

        def connection_ids(loop):
            return blocking.call("CLIENT", "ID"), loop.run_until_complete(asynchronous.run(send("CLIENT", "ID")))
        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        before = connection_ids(loop)
        if (child := os.fork()) == 0:
            status = 1
            try:
                status = len(set(connection_ids(asyncio.new_event_loop())) & set(before))
            finally:
                os._exit(status)
        self.assertEqual((os.waitpid(child, 0)[1], connection_ids(loop)), (0, before))
        loop.run_until_complete(asynchronous.close())


class LoadingTests(unittest.TestCase):
    def test_the_entry_files_load_through_symlinks(self):
        with tempfile.TemporaryDirectory() as folder:
            for module in MODULES:
                os.symlink(os.path.join(os.environ["PACKAGE_SOURCES"], module + ".py"), f"{folder}/{module}.py")
            code = f"import {', '.join(MODULES)}, holdfast_sessions; print(holdfast_sessions.__file__)"
            found = subprocess.run([sys.executable, "-B", "-c", code], cwd=folder, env={**os.environ, "PYTHONPATH": ""},
                                   check=True, stdout=subprocess.PIPE, text=True).stdout
        self.assertTrue(found.startswith(os.path.realpath(os.environ["PACKAGE_SOURCES"])), found)

    def test_the_wheel_is_marked_as_typed(self):
        for module in (*MODULES, "holdfast_sessions"):
            self.assertTrue(pathlib.Path(__import__(module).__file__).with_name("py.typed").exists(), module)
