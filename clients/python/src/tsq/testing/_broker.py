"""Runs the real broker for a test, with `tsq up`."""

import asyncio
import json
import os
import re
import shlex
import subprocess
import tempfile
import time
from collections.abc import Callable, Generator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Self
from urllib.parse import urlencode
from urllib.request import ProxyHandler, build_opener

from .._arguments.calls import explained
from .._arguments.values import describe
from .._calls import double
from .._client import Client
from .._consumer import Consumer, EventHandler
from .._errors import Reject
from .._http.waiting import is_on_event_loop

_PATIENCE = 60.0
_POLL = 0.01
_URL = re.compile(r"^ +nsqd-1 .* (http://\S+)$", re.MULTILINE)


@explained({})
class Broker:
    """A real nsqd with an empty data directory, for the length of a `with` block.

    It needs the command `tsq` on the path, or another command in the variable `TSQ_COMMAND`, such
    as `node_modules/.bin/tsq`. Give `url` to the clients under test.
    """

    def __init__(self, *, topology: str | os.PathLike[str] | None = None) -> None:
        """`topology` is the file of `tsq apply`, with the topics, channels and filters."""
        if not isinstance(topology, str | os.PathLike | None):
            raise TypeError(f"topology must be the path of a file, not {describe(topology)}")
        self._flags = [] if topology is None else [f"--topology={os.fspath(topology)}"]
        self._stack: ExitStack | None = None
        self.url = ""

    def __enter__(self) -> Self:
        with ExitStack() as stack:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="tsq-")))
            flags = ["--base-port=0", "--nsqadmin=false", f"--data={folder / 'data'}", *self._flags]
            # A test that is killed runs no cleanup, but its end closes the pipe.
            flags.append("--stop-with-stdin")
            command = [*shlex.split(os.environ.get("TSQ_COMMAND", "tsq")), "up", *flags]
            log = folder / "log"
            with log.open("wb") as file:
                try:
                    process = subprocess.Popen(
                        command, stdin=subprocess.PIPE, stdout=file, stderr=file
                    )
                except FileNotFoundError:
                    advice = "install tsq, or set TSQ_COMMAND"
                    raise RuntimeError(f"the command {command[0]} is missing; {advice}") from None
            stack.callback(process.communicate, timeout=_PATIENCE)
            stack.callback(process.terminate)

            def address() -> str | None:
                if process.poll() is not None:
                    raise RuntimeError(f"tsq up has failed:\n{log.read_text(errors='replace')}")
                found = _URL.search(log.read_text(errors="replace"))
                return found[1] if found else None

            self.url = _until(address, "tsq up has not started")
            double.servers.append(None)  # Django's tests would otherwise get a FakeServer.
            stack.callback(double.servers.remove, None)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        if self._stack is not None:
            self._stack.close()

    def run(self, topic: str, handler: EventHandler, *, channel: str) -> None:
        """Handle a channel's messages until none is waiting. Delayed ones stay.

        A failure other than `Reject` ends the run, and is raised here. A missing channel would get
        no message, so it is refused, except as a topic's first in a broker without a topology.
        """
        if is_on_event_loop():
            raise RuntimeError("inside an event loop, write: await broker.run_async(…)")
        with self._run(topic, handler, channel) as (consumer, wait), consumer:
            wait()

    async def run_async(self, topic: str, handler: EventHandler, *, channel: str) -> None:
        """Like `run`, with coroutines on the caller's event loop."""
        with self._run(topic, handler, channel) as (consumer, wait):
            async with consumer:
                await asyncio.to_thread(wait)

    @contextmanager
    def _run(
        self, topic: str, handler: EventHandler, channel: str
    ) -> Generator[tuple[Consumer, Callable[[], object]]]:
        """Yields a consumer, and a function that waits until it is to stop."""
        failures: list[BaseException] = []
        has_ended = False

        def note(error: BaseException) -> None:
            if not isinstance(error, Reject):
                failures.append(error)

        def is_over() -> bool:
            return has_ended or bool(failures) or self._backlogs(topic).get(channel) == 0

        # A short lease makes a consumer stop soon.
        with Client(self.url or "", lease=2) as client:
            consumer = client.consumer(topic, channel, handler)
            known = self._backlogs(topic)
            if channel not in known and (known or self._flags):
                advice = "put it in the topology, or declare it before publishing"
                raise ValueError(f"{topic} has no channel {channel}; {advice}")
            consumer._consumption.handlers.on_failure = note
            try:
                yield consumer, partial(_until, is_over, f"{topic}/{channel} still has messages")
            finally:
                has_ended = True
        if failures:
            raise failures[0]

    def _backlogs(self, topic: str) -> dict[str, int]:
        """How many messages are running, or could run now, by channel."""
        query = urlencode({"format": "json", "topic": topic})
        with build_opener(ProxyHandler({})).open(f"{self.url}/stats?{query}", timeout=10) as reply:
            topics: list[Any] = json.load(reply)["topics"] or []
        return {
            own["channel_name"]: one["depth"] + _runnable(own)
            for one in topics
            for own in one["channels"] or []
        }


def _runnable(channel: dict[str, int]) -> int:
    """Held messages wait for an earlier one of their key, which may wait for its retry."""
    return channel["depth"] - channel.get("held_count", 0) + channel["in_flight_count"]


def _until[T](condition: Callable[[], T | None], problem: str) -> T:
    end = time.monotonic() + _PATIENCE
    while not (value := condition()):
        if time.monotonic() > end:
            raise TimeoutError(f"{problem} after {_PATIENCE:g} s")
        time.sleep(_POLL)
    return value
