"""Requests to nsqd: which address gets one, how long it may take, and when it is repeated."""

import os
import random
import ssl
import time
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from .._arguments.durations import seconds_of
from .._arguments.values import describe
from .._errors import TsqError, UnavailableError
from .._models import Duration, Json
from .._runtime import PerProcess, start_thread, warn_once
from .address import check_all_or_no_tls, urls_of
from .node import Node, Tls, Trust
from .waiting import CallLimit, Waiter, run, too_many_calls

type Attempt[T] = Callable[[Node, Waiter], Awaitable[T]]

DEFAULT_LEASE = 15.0
_HEAD_START = 0.5
"""How long the first address has for its first response, before the others are asked too."""


def timeout_of(timeout: Duration | None, name: str = "timeout") -> float | None:
    seconds = None if timeout is None else seconds_of(timeout, name)
    if seconds == 0:
        raise ValueError(f"{name} must be positive")
    return seconds


def enqueue_timeout_of(limit: Duration | None) -> float | None:
    return timeout_of(limit, "enqueue_timeout")


def _authorization_of(secret: object) -> str:
    """The value is never shown."""
    if not isinstance(secret, str):
        advice = "; read a file with read_text()" if isinstance(secret, bytes | os.PathLike) else ""
        kind = type(secret).__name__
        raise TypeError(f'secret must be a string such as "name:password", not a {kind}{advice}')
    secret = secret.rstrip("\r\n")  # As it is read from a file.
    if not secret or not secret.isprintable():
        raise ValueError("secret must be one line of text")
    return f"Bearer {secret}"


def _trust_of(tls: Tls | None) -> Trust:
    if tls is None or isinstance(tls, ssl.SSLContext):
        return tls
    rule = "tls must be the path of a CA certificate, or an ssl.SSLContext"
    if not isinstance(tls, str | os.PathLike):
        raise TypeError(f"{rule}, not {describe(tls)}; an https:// url alone turns TLS on")
    # Read now, since a server may drop its privileges. Each process makes its own context.
    try:
        ssl.create_default_context(cafile=tls)  # Refuses a file without a certificate.
    except OSError as error:
        error.strerror = f"{rule}, but {describe(os.fspath(tls))} gives: {error.strerror}"
        raise
    return Path(tls).read_text("ascii", "ignore") if tls else ""


class Transport:
    """The addresses of a client, and the times that follow from its lease, in seconds."""

    def __init__(
        self,
        url: str | Sequence[str],
        secret: str | None,
        tls: Tls | None,
        lease: Duration,
        timeout: Duration | None,
    ) -> None:
        self.lease = seconds_of(lease, "lease")
        if self.lease < 1:
            raise ValueError("lease must be at least 1 second")
        self._call_timeout = timeout_of(timeout)
        self.call_seconds = self._call_timeout or 2 * self.lease
        # Several requests can go unanswered before a lease ends.
        self.request_timeout = min(max(self.lease / 5, 1), 10)
        self.interval = min(self.lease / 10, 5)

        self.headers = headers = {"User-Agent": "tsq-python"}
        if secret is not None:
            headers["Authorization"] = _authorization_of(secret)
        self.tls = _trust_of(tls)
        urls = urls_of(url, tls is not None)
        if secret is not None:
            check_all_or_no_tls(urls)
        self.nodes = [Node(one, self.tls, headers) for one in urls]
        self._current = self.nodes[0]
        self.replicated_topics: set[str] = set()
        """Those that a node has called replicated. No other node is to keep them on one disk."""
        self._calls = PerProcess(CallLimit)
        self.workers: PerProcess[set[Callable[[], bool]]] = PerProcess(set)
        """For each running worker, what tells whether it has been asked to stop."""
        self.is_closed = False
        """Ends the renewal of schedules. The queue's next call resets it."""

    def close(self) -> None:
        if not all(is_stopping() for is_stopping in list(self.workers.get())):
            advice = "give work() or consume() an event as stop=, and set that first"
            warn_once(f"close() and the end of a with block stop no worker; {advice}")
        self.is_closed = True
        for node in self.nodes:
            node.close()

    def starting_at(self, node: Node) -> list[Node]:
        index = self.nodes.index(node)
        return self.nodes[index:] + self.nodes[:index]

    def after(self, node: Node) -> Node:
        return self.nodes[(self.nodes.index(node) + 1) % len(self.nodes)]

    def pick(self, preferred: Node | None = None) -> Node:
        """Return the first healthy node from `preferred` on, or else each node in turn."""
        if len(self.nodes) == 1:
            return self._current
        for node in self.starting_at(preferred or self.nodes[0]):
            if node.is_healthy:
                return node
            if node.probe_at <= time.monotonic():
                node.probe_at = time.monotonic() + self.interval
                with suppress(RuntimeError):  # Python starts no threads while it exits.
                    start_thread("probe", self.probe, node)
        self._current = self.after(self._current)
        return self._current

    def probe(self, node: Node) -> None:
        """A success marks the node as healthy, so no job has to wait for a silent one."""
        with suppress(TsqError):
            run(node.send("GET", "/delivering", Waiter(self.request_timeout)))

    async def _greet(self, waiter: Waiter, timeout: float, deadline: float) -> None:
        """Wait for the first address, unless it is silent while another node of a cluster responds.

        Nodes without replication have their own ids, so none is passed over for being slow.
        """
        first, *others = self.nodes
        ended: list[Node] = []

        def ask(node: Node) -> None:
            try:
                with suppress(TsqError):  # The node records it.
                    run(node.info(Waiter(timeout)))
            finally:
                ended.append(node)

        start_thread("greeting", ask, first)
        late_at = time.monotonic() + _HEAD_START
        while (now := time.monotonic()) < deadline:
            if first in ended:
                return
            if any(node.is_healthy and "peers" in node.known_info for node in ended):
                first.is_healthy = bool(first.known_info)
                return
            while others and now >= late_at:
                start_thread("greeting", ask, others.pop())
            await waiter.sleep(0.005)
        raise UnavailableError("TIMEOUT", f"no response from {first.url}")

    def pauses(self) -> Iterator[float]:
        """The pauses between the attempts of a request."""
        pause = self.interval / 32
        while True:
            yield pause * random.uniform(0.5, 1)
            pause = min(2 * pause, self.interval)

    def may_retry(self, error: TsqError) -> bool:
        if error.code in ("BAD_CERTIFICATE", "NOT_SUPPORTED"):
            return any(node.is_healthy for node in self.nodes)
        return isinstance(error, UnavailableError)

    async def scopes(self, waiter: Waiter) -> list[Node | None]:
        """Whom to ask so that every node is covered. None stands for any node of a cluster."""
        if len(self.nodes) == 1 or "peers" in await self.call(waiter, _info_on_peers):
            return [None]
        return [*self.starting_at(self.pick())]

    async def call[T](self, waiter: Waiter, attempt: Attempt[T], only: Node | None = None) -> T:
        """Repeat `attempt` until it succeeds, is refused, or the call's time is up.

        If `only` is given, no other node is asked.
        """
        given = waiter.call_timeout or self._call_timeout
        seconds = given or self.call_seconds
        deadline = time.monotonic() + seconds
        # Only a limit that the application has chosen cuts off a transfer that makes progress.
        if given:
            waiter.deadline = deadline

        async def repeat() -> T:
            timeout = self.request_timeout
            if only is None and len(self.nodes) > 1:
                timeout = min(timeout, seconds / 3)  # Leaves time for another address.
                if self.nodes[0].is_healthy and not self.nodes[0].known_info:
                    with suppress(RuntimeError):  # Python starts no threads while it exits.
                        await self._greet(waiter, timeout, deadline)
            pauses = self.pauses()
            left = deadline - time.monotonic()
            reconnected: list[Node] = []
            same_node = earlier = None
            while left > 0:
                node, same_node = only or same_node or self.pick(), None
                waiter.timeout = min(timeout, left)
                try:
                    # A repeat must not depend on a second request. An attempt that decides
                    # something by `/info` asks for it.
                    if not node.known_info:
                        await node.read_info(waiter)
                    return await attempt(node, waiter)
                except TsqError as error:
                    if not self.may_retry(error):
                        raise
                    took = time.monotonic() - (deadline - left)
                    if error.code == "TIMEOUT" or took > timeout / 2:
                        timeout *= 1.5  # nsqd may be slow rather than gone.
                    # Only this node may know that it has stored the message. If it is down, the
                    # next attempt tells at once.
                    if error.code == "DISCONNECTED" and node not in reconnected:
                        reconnected.append(same_node := node)
                    await waiter.sleep(min(next(pauses), deadline - time.monotonic()))
                    if error.code != "TIMEOUT":
                        earlier = error
                    if (left := deadline - time.monotonic()) <= 0:
                        # The end of the call may have cut its last attempt short.
                        if earlier is not None and earlier is not error:
                            error.detail += f"; before that, {earlier}"
                            error.args = error.code, error.detail
                        raise
            raise too_many_calls()

        return await waiter.in_turn(self._calls.get(), seconds, repeat)


async def _info_on_peers(node: Node, waiter: Waiter) -> Json:
    """Nodes may have been restarted as a cluster between two calls, so that no request failed."""
    return await (node.info if "peers" in node.known_info else node.read_info)(waiter)
