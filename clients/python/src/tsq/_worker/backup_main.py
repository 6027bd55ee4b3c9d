"""The process that `backup.py` describes. It imports little, so that it stays small.

Its input is a line of options, and then lines of leases: `=` begins a complete list, and `+` adds
to that. A zero byte is a heartbeat. Times are from `time.monotonic`, which all processes share.
"""

import json
import os
import signal
import sys
import threading
import time
from contextlib import suppress
from typing import Any

MAX_TOKENS = 1000
MAX_SILENT_LEASES = 3
"""A worker without a heartbeat for this many lease periods is frozen, and loses its jobs."""


class Backup:
    def __init__(self, options: dict[str, Any]) -> None:
        self.options = options
        self.lines: list[bytes] = []
        self.heard_at = time.monotonic()

    def read(self) -> None:
        rest = b""
        while data := sys.stdin.buffer.read1(65_536):  # type: ignore[union-attr]
            self.heard_at = time.monotonic()
            *lines, rest = (rest + data.replace(b"\0", b"")).split(b"\n")
            for line in lines:
                if line.startswith(b"="):
                    self.lines = [line[1:]]
                else:
                    self.lines.append(line[1:])
            time.sleep(0.002)  # Lets the lines of a busy worker share a read.
        os._exit(0)

    def renew_overdue(self) -> None:
        now, period = time.monotonic(), self.options["lease"]
        if now - self.heard_at > MAX_SILENT_LEASES * period:
            return
        overdue: dict[str, list[str]] = {}
        is_stopping = False
        for update in map(json.loads, list(self.lines)):
            is_stopping |= update.get("stopping", False)
            for token, url, renewed_at in update["leases"]:
                if now - renewed_at > period / 3:
                    overdue.setdefault(url, []).append(token)
        for url, tokens in overdue.items():
            for start in range(0, len(tokens), MAX_TOKENS):
                self.renew(url, {"tokens": tokens[start : start + MAX_TOKENS]}, is_stopping)

    def renew(self, origin: str, fields: dict[str, Any], is_stopping: bool) -> None:
        for url in sorted(self.options["urls"], key=lambda one: one != origin):
            status = self.post(url, fields | {"stopping": "true"} if is_stopping else fields)
            if status == 200:
                return

    def post(self, url: str, fields: dict[str, Any]) -> int | None:
        import ssl
        from http.client import HTTPConnection, HTTPException, HTTPSConnection
        from urllib.parse import urlsplit

        parts, timeout = urlsplit(url), self.options["timeout"]
        # The worker sends the same renewals, and reports their failures.
        with suppress(OSError, HTTPException):
            connection = HTTPConnection(parts.netloc, timeout=timeout)
            if parts.scheme == "https":
                context = ssl.create_default_context(cadata=self.options["ca"])
                connection = HTTPSConnection(parts.netloc, timeout=timeout, context=context)
            headers = {name: value.encode() for name, value in self.options["headers"].items()}
            try:
                connection.request("POST", f"{parts.path}/extend", json.dumps(fields), headers)
                return connection.getresponse().status
            finally:
                connection.close()
        return None


def main() -> None:
    # systemd signals every process of a service, but the worker's jobs are still running then.
    for number in signal.SIGTERM, signal.SIGINT:
        signal.signal(number, signal.SIG_IGN)
    parent = os.getppid()
    if options := sys.stdin.buffer.readline():
        backup = Backup(json.loads(options))
        threading.Thread(target=backup.read, daemon=True).start()
        # A process that a handler has forked may keep the pipe open after the worker's death.
        while os.getppid() == parent:
            backup.renew_overdue()
            time.sleep(backup.options["lease"] / 6)
    os._exit(0)


if __name__ == "__main__":
    main()
