# SPDX-License-Identifier: Apache-2.0
"""One Chromium with its own cookies, which records the responses of one server."""
import json
import tempfile
import urllib.parse

import topology
from chromium import REPLY_SECONDS, Chromium
from process_lab import poll

# The apps load avatars and check for updates, which must not leave this machine.
LOOPBACK_ONLY = ("--no-proxy-server", f"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE {topology.HOST}")
PASSWORD_FIELD = "input[type=password]"
FETCH = """(path) => fetch(path, { cache: 'no-store' }).then(async (response) =>
  ({ path, status: response.status, redirected: response.redirected, text: await response.text() }))"""


class Visitor(Chromium):
    def __init__(self, folder: str, port: int) -> None:
        self.origin = f"http://{topology.HOST}:{port}"
        # The status and path of each 5xx response.
        self.errors: set[tuple[int, str]] = set()
        self._pending: set[str] = set()
        self._times: list[float] = []
        super().__init__(tempfile.mkdtemp(dir=folder), "--window-size=1400,1200", *LOOPBACK_ONLY)
        self.ask("Network.enable")

    def wait_for(self, matches):
        def record_and_match(message):
            self._record(message.get("method"), message.get("params"))
            return matches(message)
        return super().wait_for(record_and_match)

    def _record(self, event, details) -> None:
        if event == "Network.requestWillBeSent" and details["request"]["url"].startswith(self.origin):
            self._pending.add(details["requestId"])
            self._times.append(details["timestamp"])
        elif event in ("Network.loadingFinished", "Network.loadingFailed") and details["requestId"] in self._pending:
            self._pending.remove(details["requestId"])
            self._times.append(details["timestamp"])
        elif event == "Network.responseReceived" and details["response"]["status"] >= 500:
            self.errors.add((details["response"]["status"], urllib.parse.urlsplit(details["response"]["url"]).path))
        elif event == "Page.frameNavigated" and "parentId" not in details["frame"]:
            # Chromium does not report the end of the previous page's requests.
            self._pending &= {details["frame"]["loaderId"]}

    def _wait_until_shown(self, selector: str) -> None:
        """Waits for an element, and for the end of the page's requests."""
        script = f"document.readyState == 'complete' && !!document.querySelector({json.dumps(selector)})"

        def is_shown() -> bool:
            try:
                return self.evaluate(script) and not self._pending
            except RuntimeError as error:
                if "Runtime.evaluate" not in str(error):  # That command fails during a navigation.
                    raise
                return False
        try:
            poll(f"an element '{selector}'", is_shown, 0.05, REPLY_SECONDS)
        except RuntimeError as error:
            page = self.evaluate("`${location.href}: ${document.body.innerText.slice(0, 500)}`")
            raise RuntimeError(f"{error}, with the server errors {sorted(self.errors)}, on {page}") from error

    def load(self, path: str, selector: str) -> float:
        """Returns the seconds from the page's first request to its last response."""
        self.open("about:blank")
        self._times.clear()
        self.open(self.origin + path)
        self._wait_until_shown(selector)
        return max(self._times) - min(self._times)

    def submit_login(self, path: str, user: str, password: str, before: str = "") -> None:
        """Types into the app's own form. The script `before` runs before the form is submitted."""
        self.load(path, PASSWORD_FIELD)
        self.evaluate(f"void (form = document.querySelector('{PASSWORD_FIELD}').form)")
        for field, text in (("input[type=text]", user), (PASSWORD_FIELD, password)):
            self.evaluate(f"form.querySelector('{field}').focus()")
            self.ask("Input.insertText", text=text)
        self.evaluate(f"{before}; document.body.dataset.old = ''; form.querySelector('[type=submit]').click()")
        self._wait_until_shown("body:not([data-old])")

    def start_requests(self, paths: list[str]) -> None:
        """Sends the requests in parallel, again and again until `finish_requests`."""
        self.evaluate(f"""finishing = false; void (responses = (async () => {{
          const all = [];
          do all.push(...await Promise.all({json.dumps(paths)}.map({FETCH}))); while (!finishing);
          return all.map(({{ text, ...response }}) => response);
        }})())""")

    def finish_requests(self) -> list[dict]:
        return self.evaluate("finishing = true; responses")

    def fetch(self, path: str) -> dict:
        return self.evaluate(f"({FETCH})({json.dumps(path)})")
