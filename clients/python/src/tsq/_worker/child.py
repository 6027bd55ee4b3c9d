"""What runs in the fork server and in the child processes of `processes.py`."""

import asyncio
import decimal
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
from contextvars import Context, ContextVar
from functools import partial
from typing import Any

from .._http.waiting import is_ready
from .._models import Json, Notices
from .._runtime import start_thread
from .handlers import Handlers, Remainder
from .in_process import create_task
from .lease import INTERRUPTED, Response

_REAP_TIMEOUT = 5.0
"""A killed process lives on while it waits for a hung disk."""

on_interrupt: ContextVar[Callable[[], object]] = ContextVar("tsq_on_interrupt")
"""Is called on the main thread shortly before a child is killed. Only a job's context has it."""

is_spent = False
"""A job sets this if it may have left its child process unfit for another."""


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


def _ignore_signal(*_: object) -> None:
    """Unlike `SIG_IGN`, a function is not inherited by the programs that a handler starts."""


def _after_fork() -> None:
    for link in list(_links):
        link.close()
    for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP:
        if signal.getsignal(number) is _ignore_signal:
            signal.signal(number, signal.SIG_DFL)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


def fork(main: Callable[[], None]) -> int:
    """Run a function in a new process, which leaves it to the worker to handle a shutdown."""
    stops = {signal.SIGTERM, signal.SIGINT}
    if signal.getsignal(signal.SIGHUP) in (signal.SIG_DFL, _ignore_signal):
        stops.add(signal.SIGHUP)
    _flush()
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, stops)
    try:
        if (pid := os.fork()) == 0:
            for number in stops:
                signal.signal(number, _ignore_signal)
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
    """A child is reaped only on request, so its id cannot be reused while the worker knows it."""
    children: set[int] = set()
    try:
        while True:
            command, descriptors, _, _ = socket.recv_fds(link.socket, 1, 1)
            if command == b"k":
                children.remove(pid := link.receive())
                _kill(pid)
                link.send(_reap(pid))
            elif command == b"f":
                with socket.socket(fileno=descriptors[0]) as sock:
                    sock.set_inheritable(False)
                    try:
                        children.add(pid := fork(partial(_serve_jobs, sock, handlers)))
                    except OSError as error:
                        link.send(error)
                    else:
                        link.send(pid)
            else:
                return
    except (ConnectionError, EOFError):
        return  # The worker has died.
    finally:
        for pid in children:
            _kill(pid)
        for pid in children:
            _reap(pid)


def _kill(pid: int) -> None:
    for kill in os.killpg, os.kill:  # It may not have made its group yet.
        with suppress(OSError):
            kill(pid, signal.SIGKILL)


def _reap(pid: int) -> int:
    end = time.monotonic() + _REAP_TIMEOUT
    while time.monotonic() < end:
        reaped, status = os.waitpid(pid, os.WNOHANG)
        if reaped:
            return os.waitstatus_to_exitcode(status)
        time.sleep(0.002)
    return -signal.SIGKILL


def _serve_jobs(sock: socket.socket, handlers: Handlers) -> None:
    _Child(Link(sock), handlers).run()
    # Exit handlers belong to the parent, but what this process has buffered must not be lost.
    logging.shutdown()
    if (sentry := sys.modules.get("sentry_sdk")) is not None:
        sentry.flush()


class _Child:
    """Runs handlers on its main thread, while another thread listens to the worker."""

    def __init__(self, link: Link, handlers: Handlers) -> None:
        self._link = link
        self._handlers = handlers
        self._jobs: queue.SimpleQueue[tuple[Json, Notices] | None] = queue.SimpleQueue()
        self._is_busy = False
        self._loop: asyncio.AbstractEventLoop | None = None
        self._cancel_if_lost: Callable[[], None] | None = None

    def run(self) -> None:
        signal.signal(signal.SIGUSR1, lambda *_: on_interrupt.get(_ignore_signal)())
        start_thread("listener", self._listen, threading.get_ident())
        while (job := self._jobs.get()) is not None:
            context = Context()
            context.run(decimal.setcontext, decimal.getcontext().copy())
            result = context.run(self._start, *job)
            if not isinstance(result, tuple):
                # One loop for all jobs, since an application's connections are bound to it.
                loop = self._loop = self._loop or asyncio.new_event_loop()
                task = create_task(loop, self._complete(result, *job), context)
                result = loop.run_until_complete(task)
            _flush()
            self._is_busy = False
            with suppress(OSError):
                self._link.send((result, is_spent))

    def _start(self, received: Json, notices: Notices) -> Response | Remainder:
        def interrupt() -> None:
            # A handler that has seen `lease_lost` is already cleaning up.
            if notices.must_end and not notices.has_seen_loss:
                notices.has_seen_loss = True
                raise Interrupted

        try:
            token = on_interrupt.set(interrupt)
            result = self._handlers.start(received, notices)
            on_interrupt.reset(token)  # A coroutine is cancelled instead.
        except Interrupted:
            return INTERRUPTED
        return result

    async def _complete(self, remainder: Remainder, received: Json, notices: Notices) -> Response:
        task = asyncio.current_task()

        def cancel_if_lost() -> None:
            if notices.is_lost and not notices.has_seen_loss and task and task.cancel():
                notices.has_seen_loss = True

        self._cancel_if_lost = cancel_if_lost
        asyncio.get_running_loop().call_soon(cancel_if_lost)
        try:
            await remainder()
        except BaseException as error:
            return self._handlers.outcome(received, notices, error)
        finally:
            self._cancel_if_lost = None
        return self._handlers.outcome(received, notices, None)

    def _listen(self, main_thread: int) -> None:
        notices = Notices()
        with suppress(OSError, EOFError):
            while True:
                if not isinstance(message := self._link.receive(), Notices):
                    notices = Notices()
                    self._is_busy = True
                    self._jobs.put((message, notices))
                    continue
                notices.is_stopping |= message.is_stopping
                notices.is_lost |= message.is_lost
                if message.must_end and not notices.must_end:
                    notices.must_end = True
                    signal.pthread_kill(main_thread, signal.SIGUSR1)
                if self._loop is not None and (cancel := self._cancel_if_lost) is not None:
                    self._loop.call_soon_threadsafe(cancel)
        if self._is_busy:
            _kill(os.getpid())  # The fork server may have died together with the worker.
        self._jobs.put(None)
