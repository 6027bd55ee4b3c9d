"""What runs in the fork server and in the child processes of `processes.py`."""

import asyncio
import logging
import os
import pickle
import queue
import signal
import socket
import sys
import threading
import time
import traceback
import weakref
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from typing import Any, NamedTuple

from .._http.waiting import is_ready
from .._models import Json
from .._runtime import start_thread
from . import queries
from .children import Children, adopt_orphans, kill_with_group
from .handlers import Handlers, Remainder
from .lease import INTERRUPTED, Response
from .progress import MIN_INTERVAL
from .run import Run

_REAP_INTERVAL = 1.0
_REACTION_TIME = 0.2
"""A handler that has not got its exception after this long is blocked outside Python."""
REPORTING = "reporting"

on_interrupt: ContextVar[Callable[[], object]] = ContextVar("tsq_on_interrupt")
"""Is called on the main thread shortly before a child is killed. Only a job's context has it."""

is_spent = False
"""A job sets this if it may have left its child process unfit for another."""

_latest = Run()
"""The run that this process has received last."""


class Notice(NamedTuple):
    """What the worker tells a child about its running job."""

    is_stopping: bool
    is_lost: bool
    must_end: bool
    limit_reached: float | None
    is_cancelled: bool

    @staticmethod
    def of(run: Run) -> Notice:
        return Notice(
            run.is_stopping, run.is_lost, run.must_end, run.limit_reached, run.is_cancelled
        )


class Progress(NamedTuple):
    """What a child tells the worker about its running job."""

    text: str


class Interrupted(KeyboardInterrupt):
    """Raised in a handler whose process is about to be killed, so that `finally` blocks run.

    For this base class, psycopg cancels its query and leaves the connection usable.
    """


class Link:
    """One end of a socket pair between the worker's processes. A fork does not inherit it."""

    def __init__(self, sock: socket.socket) -> None:
        sock.settimeout(None)  # The application may have set a default.
        self.socket = sock
        _links.add(self)

    def send(self, value: object) -> None:
        data = pickle.dumps(value)
        self.socket.sendall(len(data).to_bytes(4, "big") + data)

    def receive(self) -> Any:
        return pickle.loads(self._read(int.from_bytes(self._read(4), "big")))

    def _read(self, count: int) -> bytearray:
        data = bytearray()
        while len(data) < count:
            if not (more := self.socket.recv(count - len(data))):
                raise EOFError("the other process has ended")
            data += more
        return data

    def has_ended(self) -> bool:
        """For a link on which nothing is expected."""
        return is_ready(self.socket, False, 0)

    def shut_down(self) -> None:
        """End the reads at both ends."""
        with suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)

    def close_and_wait(self, seconds: float) -> None:
        """Let the other process exit, and wait for that."""
        with self.socket, suppress(OSError):
            self.socket.shutdown(socket.SHUT_WR)
            is_ready(self.socket, False, seconds)

    def close(self) -> None:
        self.socket.close()


_links: weakref.WeakSet[Link] = weakref.WeakSet()


def _note_signal(*_: object) -> None:
    """Unlike `SIG_IGN`, a function is not inherited by the programs that a handler starts."""
    _latest.is_signalled = True


def _after_fork() -> None:
    for link in list(_links):
        link.close()
    for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP:
        if signal.getsignal(number) is _note_signal:
            signal.signal(number, signal.SIG_DFL)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


def fork(main: Callable[[], None]) -> int:
    """Run a function in a new process, which leaves it to the worker to handle a shutdown."""
    stops = {signal.SIGTERM, signal.SIGINT}
    if signal.getsignal(signal.SIGHUP) in (signal.SIG_DFL, _note_signal):
        stops.add(signal.SIGHUP)
    _flush()
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, stops)
    try:
        if (pid := os.fork()) == 0:
            for number in stops:
                signal.signal(number, _note_signal)
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    if pid != 0:
        return pid
    code = 1
    try:
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        # With a group of its own, it can be killed together with its subprocesses. In the worker's
        # session that would be a background group, which is stopped when it uses the terminal.
        os.setsid()
        main()
        code = 0
    except BaseException:
        traceback.print_exc()
    finally:
        _flush()
        os._exit(code)


def _flush() -> None:
    for stream in sys.stdout, sys.stderr:
        with suppress(AttributeError, OSError, ValueError):
            stream.flush()


def serve_forks(link: Link, handlers: Handlers) -> None:
    """Start and kill children at the worker's request, until that has ended."""
    adopt_orphans()
    children = Children()
    try:
        while True:
            children.reap()
            if not is_ready(link.socket, False, _REAP_INTERVAL):
                continue
            command, descriptors, _, _ = socket.recv_fds(link.socket, 1, 1)
            if command == b"k":
                link.send(children.kill(link.receive()))
            elif command == b"f":
                with socket.socket(fileno=descriptors[0]) as sock:
                    sock.set_inheritable(False)
                    try:
                        number = children.add(fork(partial(_serve_jobs, sock, handlers)))
                    except OSError as error:
                        link.send(error)
                    else:
                        link.send(number)
            else:
                return
    except ConnectionError, EOFError:
        return  # The worker has died.
    finally:
        children.close()


def _serve_jobs(sock: socket.socket, handlers: Handlers) -> None:
    _Child(Link(sock), handlers).run()
    # Exit handlers belong to the parent, but what this process has buffered must not be lost.
    logging.shutdown()
    if (sentry := sys.modules.get("sentry_sdk")) is not None:
        sentry.flush()


class _Child:
    """Runs handlers on its main thread, while another thread listens to the worker.

    For each job it sends the worker its progress, and then a response. A job that reaches its limit
    first sends the place where it is, as text, and `REPORTING` if its handler ends.
    """

    def __init__(self, link: Link, handlers: Handlers) -> None:
        self._link = link
        self._sending = threading.RLock()
        self._has_progress = threading.Event()
        self._handlers = handlers
        self._jobs: queue.SimpleQueue[tuple[Json, Run] | None] = queue.SimpleQueue()
        self._is_busy = False
        self._loop: asyncio.AbstractEventLoop | None = None
        self._cancel_if_lost: Callable[[], None] | None = None

    def run(self) -> None:
        signal.signal(signal.SIGUSR1, lambda *_: on_interrupt.get(lambda: None)())
        start_thread("listener", self._listen, threading.get_ident())
        start_thread("progress", self._send_progress)
        while (job := self._jobs.get()) is not None:
            context = self._handlers.new_context()
            result = context.run(self._start, *job)
            if not isinstance(result, tuple):
                # One loop for all jobs, since an application's connections are bound to it.
                loop = self._loop = self._loop or asyncio.new_event_loop()
                task = loop.create_task(self._complete(result, *job), context=context)
                result = loop.run_until_complete(task)
            _flush()
            self._is_busy = False
            self._send((result, is_spent))

    def _send(self, message: object) -> None:
        with self._sending, suppress(OSError):
            self._link.send(message)

    def _note_progress(self) -> None:
        if not self._has_progress.is_set():
            self._has_progress.set()

    def _send_progress(self) -> None:
        while self._has_progress.wait():
            self._has_progress.clear()
            with self._sending:  # After the response, it would count for the next job.
                if self._is_busy and (text := _latest.progress) is not None:
                    self._send(Progress(text))
            time.sleep(MIN_INTERVAL)

    def _start(self, received: Json, run: Run) -> Response | Remainder:
        def interrupt() -> None:
            # A handler that has seen `lease_lost` is already cleaning up.
            if run.must_end and not run.has_seen_loss and not run.has_outrun_cancellation:
                run.has_seen_loss = True
                raise Interrupted

        try:
            token = on_interrupt.set(interrupt)
            result = self._handlers.start(received, run)
            on_interrupt.reset(token)  # A coroutine is cancelled instead.
        except Interrupted:
            return INTERRUPTED
        return result

    async def _complete(self, remainder: Remainder, received: Json, run: Run) -> Response:
        run.enter_task()

        def cancel_if_lost() -> None:
            if run.has_outrun_cancellation:
                return
            if run.is_lost and not run.has_seen_loss and run.task and run.task.cancel():
                run.has_seen_loss = True

        self._cancel_if_lost = cancel_if_lost
        asyncio.get_running_loop().call_soon(cancel_if_lost)
        try:
            await remainder()
        except BaseException as error:
            return self._handlers.outcome(received, run, error)
        finally:
            self._cancel_if_lost = None
        return self._handlers.outcome(received, run, None)

    def _listen(self, main_thread: int) -> None:
        global _latest
        with suppress(OSError, EOFError):
            while True:
                if isinstance(message := self._link.receive(), Notice):
                    self._apply(message, _latest, main_thread)
                    continue
                _latest = Run(
                    on_reporting=partial(self._send, REPORTING), on_progress=self._note_progress
                )
                self._is_busy = True
                self._jobs.put((message, _latest))
        if self._is_busy:
            # The worker has abandoned the job, or has died, perhaps together with the fork server.
            _latest.is_abandoned = True
            queries.cancel(queries.busy_in_process())
            kill_with_group(os.getpid())
        self._jobs.put(None)

    def _apply(self, notice: Notice, run: Run, main_thread: int) -> None:
        if notice.limit_reached and run.overrun is None and self._is_busy:
            stuck = run.reach_limit(notice.limit_reached).__traceback__
            if stuck is not None:
                self._send("".join(traceback.format_tb(stuck)).rstrip())
        run.is_stopping |= notice.is_stopping
        run.is_cancelled |= notice.is_cancelled
        run.is_lost |= notice.is_lost
        if notice.must_end and not run.must_end:
            run.must_end = True
            signal.pthread_kill(main_thread, signal.SIGUSR1)
            start_thread("cancel", _unblock, run)
        if self._loop is not None and (cancel := self._cancel_if_lost) is not None:
            self._loop.call_soon_threadsafe(cancel)


def _unblock(run: Run) -> None:
    """psycopg 2 waits in C, so the handler gets its exception only when the query has ended."""
    time.sleep(_REACTION_TIME)
    if not run.has_seen_loss and not run.has_outrun_cancellation:
        blocked = queries.busy_in_process()
        if not run.has_seen_loss:  # Otherwise these are the queries of its cleanup.
            queries.cancel(blocked)
