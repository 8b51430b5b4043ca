# SPDX-License-Identifier: Apache-2.0
"""Headless Chromium, driven by the DevTools protocol over two pipes, so that no driver has to be installed."""
import json
import os
import select
import shutil
import subprocess

import topology

REPLY_SECONDS = 120


class Chromium:
    def __init__(self, folder, *flags):
        program = shutil.which("chromium")
        if not program:
            raise topology.Missing("no chromium found: install chromium")
        from_us, self.requests = os.pipe()
        self.answers, to_us = os.pipe()

        def place():  # Chromium reads commands from descriptor 3, and replies on 4.
            high = [os.dup(from_us), os.dup(to_us)]
            spare = [os.dup2(number, 100 + place) for place, number in enumerate(high)]
            os.dup2(spare[0], 3)
            os.dup2(spare[1], 4)

        with open(os.path.join(folder, "chromium.log"), "wb") as log:
            self.process = subprocess.Popen(
                [program, "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                 "--disable-background-networking", "--remote-debugging-pipe", f"--user-data-dir={folder}/chromium",
                 *flags, "about:blank"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=place, close_fds=False)
        os.close(from_us)
        os.close(to_us)
        self.buffer, self.number, self.session = b"", 0, None
        target = self.ask("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.ask("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        self.ask("Page.enable")

    def ask(self, method, **parameters):
        self.number += 1
        request = {"id": self.number, "method": method, "params": parameters}
        if self.session:
            request["sessionId"] = self.session
        os.write(self.requests, json.dumps(request).encode() + b"\0")
        answer = self.wait_for(lambda message: message.get("id") == self.number)
        if "error" in answer:
            raise RuntimeError(f"{method}: {answer['error']}")
        return answer["result"]

    def wait_for(self, matches):
        while True:
            while b"\0" not in self.buffer:
                poll = select.poll()
                poll.register(self.answers, select.POLLIN)
                chunk = poll.poll(1000 * REPLY_SECONDS) and os.read(self.answers, 1 << 16)
                if not chunk:
                    raise RuntimeError("Chromium has exited or does not reply")
                self.buffer += chunk
            message, _, self.buffer = self.buffer.partition(b"\0")
            message = json.loads(message)
            if matches(message):
                return message

    def open(self, url):
        self.ask("Page.navigate", url=url)
        self.wait_for(lambda message: message.get("method") == "Page.loadEventFired")

    def evaluate(self, script):
        """Returns the value of the script, or of the promise that it returns."""
        reply = self.ask("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in reply:
            raise RuntimeError(f"the script failed: {reply['result'].get('description')}")
        return reply["result"].get("value")

    def stop(self):
        self.process.kill()
        self.process.wait()
        os.close(self.requests)
        os.close(self.answers)
