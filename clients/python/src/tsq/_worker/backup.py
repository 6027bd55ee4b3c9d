"""Keeps leases alive while handlers keep the worker's own threads from getting the GIL.

A renewal needs the GIL after each of a dozen system calls, and each time it waits behind every
handler that computes. No thread can therefore be relied on, and a small process stands by:
`backup_main.py`. It reads the worker's leases from a pipe, and renews those that are overdue.
"""

import json
import ssl
import subprocess
import sys
import threading
from collections.abc import Iterable
from pathlib import Path

from .._http.transport import Transport
from .._runtime import log, start_thread
from .lease import Lease


class Backup:
    """Does nothing unless it is started."""

    def __init__(self, transport: Transport, worker_id: str) -> None:
        self._transport = transport
        self._worker_id = worker_id
        self._process: subprocess.Popen[bytes] | None = None
        self._writing = threading.Lock()
        self._closed = threading.Event()

    def start(self) -> None:
        transport = self._transport
        script = Path(__file__).with_name("backup_main.py")
        # Under uWSGI, and in a frozen application, `sys.executable` is the application itself.
        is_python = Path(sys.executable or "").name.lower().startswith(("python", "pypy"))
        if not is_python or not script.is_file() or isinstance(transport.tls, ssl.SSLContext):
            log.info("only this process renews its leases; use processes=True for CPU-bound jobs")
            return
        try:
            self._process = subprocess.Popen(
                [sys.executable, "-I", "-S", script],
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                start_new_session=True,
            )
        except OSError as error:
            log.warning("cannot start the process that backs up renewals: %s", str(error))
            return
        options = {
            "lease": transport.lease,
            "timeout": transport.request_timeout,
            "ca": transport.tls,
            "urls": [node.url for node in transport.nodes],
            "headers": transport.headers | {"X-Tsq-Worker": self._worker_id},
        }
        self._write_line(b"", options)
        start_thread("heartbeat", self._send_heartbeats)

    def add(self, leases: list[Lease]) -> None:
        if leases and self._process is not None:
            self._write_line(b"+", {"leases": _describe(leases)})

    def replace(self, leases: Iterable[Lease], is_stopping: bool) -> None:
        if self._process is not None:
            self._write_line(b"=", {"leases": _describe(leases), "stopping": is_stopping})

    def close(self) -> None:
        self._closed.set()
        process, self._process = self._process, None
        if process is not None:
            with process:
                process.kill()

    def _send_heartbeats(self) -> None:
        """A heartbeat takes no lock, so it needs the GIL only once. It may land inside a line."""
        while not self._closed.wait(self._transport.interval):
            self._write(b"\0")

    def _write_line(self, kind: bytes, value: object) -> None:
        with self._writing:
            self._write(b"%b%b\n" % (kind, json.dumps(value).encode()))

    def _write(self, data: bytes) -> None:
        try:
            while data and (process := self._process) is not None and process.stdin is not None:
                data = data[process.stdin.write(data) :]
        except (OSError, ValueError) as error:
            if not self._closed.is_set():
                log.warning("the process that backs up renewals has ended: %s", str(error))
                self.close()


def _describe(leases: Iterable[Lease]) -> list[tuple[str, str, float]]:
    return [(lease.received["token"], lease.node.url, lease.renewed_at) for lease in leases]
