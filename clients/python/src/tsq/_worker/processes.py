"""Runs handlers in child processes. This is the parent's side, and `child.py` is the other."""

import os
import queue
import signal
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Literal

from .._runtime import log, start_thread
from .child import REPORTING, Link, Notice, Progress, fork, serve_forks
from .handlers import Handlers
from .lease import GIVE_BACK, INTERRUPTED, TOO_LONG, Lease, Response
from .worker import Worker

_ChildState = Literal["usable", "spent", "killed"]
_EXIT_TIMEOUT = 3.0
_CANCEL_TIMEOUT = 0.5
"""How long an abandoned child has to cancel its queries."""


class ForkServer:
    """A copy of the process from before the worker had threads, which forks its children.

    A fork of a process with threads may inherit a lock that is held. The server also kills the
    children when the worker dies, since nothing would renew their leases.
    """

    def __init__(self, handlers: Handlers) -> None:
        if not hasattr(os, "fork"):
            raise ValueError("processes=True needs os.fork, which this platform lacks")
        ours, theirs = socket.socketpair()
        self._link = Link(ours)
        self._lock = threading.Lock()
        with theirs:
            self._pid = fork(lambda: serve_forks(Link(theirs), handlers))

    def start_child(self) -> tuple[int, Link]:
        ours, theirs = socket.socketpair()
        link = Link(ours)
        with self._lock, theirs:
            socket.send_fds(self._link.socket, [b"f"], [theirs.fileno()])
            number = self._link.receive()
        if isinstance(number, OSError):
            link.close()
            raise number
        return number, link

    def kill_child(self, number: int) -> str:
        """Kill a child with its own subprocesses, and describe how it has ended."""
        with self._lock:
            self._link.socket.sendall(b"k")
            self._link.send(number)
            code = self._link.receive()
        if code >= 0:
            return f"has exited with code {code}"
        hint = ", perhaps for lack of memory" if -code == signal.SIGKILL else ""
        return f"was killed by signal {-code} ({signal.strsignal(-code)}){hint}"

    def close(self) -> None:
        self._link.shut_down()
        with suppress(ChildProcessError):
            os.waitpid(self._pid, 0)
        self._link.close()


class ProcessRunner:
    """Has a thread for each slot, which passes one job at a time to its child."""

    can_kill = True

    def __init__(
        self,
        worker: Worker,
        server: ForkServer,
        topic: str,
        count: int,
        max_jobs: int | None,
        on_failure: Callable[[BaseException], None],
    ) -> None:
        self._worker = worker
        self._server = server
        self._topic = topic
        self._max_jobs = max_jobs
        self._on_failure = on_failure
        self._inbox: queue.SimpleQueue[Lease | None] = queue.SimpleQueue()
        self._links: dict[Lease, Link] = {}
        self._threads = [start_thread("child", self._serve) for _ in range(count)]

    def start(self, leases: list[Lease]) -> None:
        for lease in leases:
            self._inbox.put(lease)

    def abandon(self, lease: Lease) -> None:
        if (link := self._links.pop(lease, None)) is not None:
            start_thread("abandon", _end_child, link)

    def close(self) -> None:
        for _ in self._threads:
            self._inbox.put(None)
        end = time.monotonic() + _EXIT_TIMEOUT
        for thread in self._threads:
            thread.join(end - time.monotonic())

    def _serve(self) -> None:
        child: tuple[int, Link] | None = None
        jobs, is_spent = 0, False
        while (lease := self._inbox.get()) is not None:
            response = GIVE_BACK
            try:
                if child is not None and (is_spent or child[1].has_ended()):
                    self._kill(*child)
                    child = None
                if child is None:
                    child, jobs = self._server.start_child(), 0
                response, state = self._run(lease, *child)
                jobs += 1
                is_spent = state == "spent" or jobs == self._max_jobs
                if state == "killed":
                    child = None
            except (OSError, EOFError) as error:
                self._on_failure(RuntimeError(f"cannot manage child processes: {error!r}"))
                child = None
            # The programs that it has started must end before the job's next run can begin.
            if child is not None and response == TOO_LONG:
                child[1].close_and_wait(_EXIT_TIMEOUT)
                with suppress(OSError, EOFError):  # The next job meets the same error.
                    self._kill(*child)
                child = None
            self._worker.handled(lease, response)
            if child is not None and is_spent:
                child[1].close_and_wait(_EXIT_TIMEOUT)
        if child is not None:
            child[1].close_and_wait(_EXIT_TIMEOUT)

    def _run(self, lease: Lease, number: int, link: Link) -> tuple[Response, _ChildState]:
        """Returns the response, and what has become of the child."""

        def on_notice() -> None:
            with suppress(OSError):
                link.send(Notice.of(lease.run))

        response: Response | None = None
        is_spent = False
        self._links[lease] = link
        if self._worker.begin(lease):
            with suppress(OSError, EOFError):
                link.send(lease.received)
                lease.on_notice = on_notice
                if lease.run.is_lost or lease.run.is_stopping:
                    on_notice()
                response, is_spent = _await_response(lease, link)
        else:
            response = GIVE_BACK
        is_abandoned = self._links.pop(lease, None) is None
        if response == TOO_LONG and not is_abandoned:
            return TOO_LONG, "spent"  # It has yet to send its report to an error tracker.
        # An interrupted handler may have left subprocesses or broken state behind.
        if response is not None and not is_abandoned and not lease.run.must_end:
            return response, "spent" if is_spent else "usable"
        lease.on_notice = None
        ending = self._kill(number, link)
        if is_abandoned or lease.run.must_end:
            log.warning("%s: the process of %s is killed", self._topic, lease.label)
            return response or INTERRUPTED, "killed"
        self._worker.report(lease, ChildProcessError(f"its process {ending}"))
        return ("/requeue", {"error": f"its process {ending}"}), "killed"

    def _kill(self, number: int, link: Link) -> str:
        try:
            return self._server.kill_child(number)
        finally:
            link.close()


def _await_response(lease: Lease, link: Link) -> tuple[Response, bool]:
    """Returns the response, and whether the child is spent."""
    while isinstance(message := link.receive(), str | Progress):
        if isinstance(message, Progress):
            lease.run.progress = message.text
        elif message == REPORTING:
            lease.run.is_reporting = True
        elif (overrun := lease.run.overrun) is not None:
            overrun.args = (f"{overrun}, at:\n{message}",)
    response, is_spent = message
    return response, is_spent


def _end_child(link: Link) -> None:
    """The child cancels its queries and kills itself. If it cannot, its slot's thread kills it."""
    with suppress(OSError):
        link.socket.shutdown(socket.SHUT_WR)
    time.sleep(_CANCEL_TIMEOUT)
    link.shut_down()
