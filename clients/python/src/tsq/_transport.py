"""Requests to nsqd: which address gets one, how long it may take, and when it is repeated."""

import asyncio
import json
import logging
import os
import random
import ssl
import time
import weakref
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TypeVar
from urllib.parse import urlsplit

import aiohttp

from ._background import Background, background
from ._errors import RefusedError, TsqError, UnavailableError
from ._models import Duration, Json, seconds_of

T = TypeVar("T")
Tls = ssl.SSLContext | str | os.PathLike[str]

DEFAULT_URL = "http://127.0.0.1:4151"
DEFAULT_LEASE = 15.0
MAX_CALLS = 64
"""How many calls of one client send requests at the same time."""

log = logging.getLogger("tsq")


class TokensPending(UnavailableError):
    """nsqd could not apply every token of a request. `results` has the outcome of each."""

    results: Sequence[Json] = ()


class _Pool:
    """Connections to one address. They are closed once no node or request refers to the pool."""

    def __init__(self, tls: ssl.SSLContext | None, headers: Mapping[str, str]) -> None:
        self.owner = background()
        self.session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(limit=0, ssl=tls or True),
            cookie_jar=aiohttp.DummyCookieJar(),
            headers=headers,
        )
        self.owner.sessions.add(self.session)
        weakref.finalize(self, self._close, self.owner, self.session).atexit = False

    @staticmethod
    def _close(owner: Background, session: aiohttp.ClientSession) -> None:
        if owner is background():
            owner.submit(owner.close(session))


class Node:
    """One address: an nsqd, or a load balancer in front of several."""

    def __init__(self, url: str, tls: ssl.SSLContext | None, headers: Mapping[str, str]) -> None:
        parts = urlsplit(url)
        if "@" in url:
            raise ValueError('give the login as secret="name:password", not in the URL')
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.port == 0:
            raise ValueError(f"url must look like {DEFAULT_URL}, not {url!r}")
        if tls is not None and parts.scheme != "https":
            raise ValueError(f"tls is given, but {url} is not an https URL")
        self.url = url.rstrip("/")
        self.is_healthy = True
        self.probe_at = 0.0
        self._tls = tls
        self._headers = headers
        self._pool: _Pool | None = None
        self._info: Json | None = None

    async def info(self, timeout: float) -> Json:
        """Check once that this is an nsqd that ignores none of the library's parameters."""
        if self._info is None:
            info = await self.send_json("GET", "/info", timeout)
            if "queues" not in info.get("features", ()):
                detail = f"{self.url} is not the HTTP port of an nsqd of tsq after 0.5.0"
                raise self._failed(RefusedError("NOT_SUPPORTED", detail))
            self._info = info
        return self._info

    async def send_json(
        self,
        method: str,
        path: str,
        timeout: float,
        query: Mapping[str, str] | None = None,
        fields: Json | None = None,
    ) -> Json:
        """Like `send`, with a JSON object in each direction."""
        body = None if fields is None else json.dumps(fields).encode()
        reply = _object_in(await self.send(method, path, timeout, query, body))
        if not reply:
            raise self._failed(UnavailableError("BAD_RESPONSE", f"no JSON from {self.url}{path}"))
        return reply

    async def send(
        self,
        method: str,
        path: str,
        timeout: float,
        query: Mapping[str, str] | None = None,
        body: bytes | None = None,
    ) -> bytes:
        """Send one request. `UnavailableError` means that it is worth repeating."""
        pool = self._pool
        if pool is None or pool.owner is not background():
            pool = self._pool = _Pool(self._tls, self._headers)
        url = self.url + path
        limit = aiohttp.ClientTimeout(total=timeout, ceil_threshold=timeout + 1)
        try:
            async with pool.session.request(
                method, url, params=query, data=body, timeout=limit, allow_redirects=False
            ) as response:
                reply = await response.read()
        except aiohttp.ClientConnectorCertificateError as cause:
            raise self._failed(RefusedError("BAD_CERTIFICATE", str(cause))) from cause
        except aiohttp.ClientConnectorError as cause:
            raise self._failed(UnavailableError("UNREACHABLE", str(cause))) from cause
        except asyncio.TimeoutError:
            detail = f"no response from {url} in {timeout:.1f} s"
            raise self._failed(UnavailableError("TIMEOUT", detail)) from None
        except (aiohttp.ClientError, OSError) as cause:
            raise self._failed(UnavailableError("DISCONNECTED", f"{url}: {cause}")) from cause
        finally:
            del pool  # A traceback would keep its connections open.
        if response.status != 200:
            raise self._error_of(url, response.status, _object_in(reply))
        self.is_healthy = True
        return reply

    def disconnect(self) -> None:
        """Use new connections from now on. Requests in progress continue."""
        self._pool = None

    def _error_of(self, url: str, status: int, reply: Json) -> TsqError:
        code, _, cause = str(reply.get("message", f"HTTP_{status}")).partition(" ")
        detail = f"{reply.get('detail') or cause or f'status {status}'} ({url})"
        if "results" in reply:
            pending = TokensPending(code, detail)
            pending.results = reply["results"]
            return self._failed(pending)
        # A full topic is reported at once, so that the application can slow down.
        if (status >= 500 or status in (408, 429)) and code != "TOPIC_FULL":
            return self._failed(UnavailableError(code, detail))
        return RefusedError(code, detail)

    def _failed(self, error: TsqError) -> TsqError:
        if self.is_healthy:
            log.warning("a request has failed: %s", str(error))
        self.is_healthy = False
        # A load balancer may choose another node only for a new connection.
        self.disconnect()
        return error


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
        self.call_timeout = 2 * self.lease if timeout is None else seconds_of(timeout, "timeout")
        if self.call_timeout == 0:
            raise ValueError("timeout must be positive")
        # Several requests can go unanswered before a lease ends.
        self.request_timeout = min(max(self.lease / 5, 1), 10)
        self.interval = min(self.lease / 10, 5)

        headers = {"User-Agent": "tsq-python"}
        if secret is not None:
            secret = secret.rstrip("\r\n")  # As it is read from a file.
            if not secret or not secret.isprintable():
                raise ValueError("secret must be one line of text")
            headers["Authorization"] = f"Bearer {secret}"
        if tls is not None and not isinstance(tls, ssl.SSLContext):
            tls = ssl.create_default_context(cafile=os.fspath(tls))
        self.nodes = [Node(one, tls, headers) for one in ([url] if isinstance(url, str) else url)]
        if not self.nodes:
            raise ValueError("url must have at least one address")
        self._current = self.nodes[0]
        self._calls: dict[Background, asyncio.Semaphore] = {}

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
                background().spawn(self._probe(node))
        self._current = self.after(self._current)
        return self._current

    async def _probe(self, node: Node) -> None:
        """A success marks the node as healthy, so no job has to wait for a silent one."""
        with suppress(TsqError):
            await node.send("GET", "/delivering", self.request_timeout)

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

    async def call(
        self,
        attempt: Callable[[Node, float], Awaitable[T]],
        only: Node | None = None,
        patience: int = 1,
    ) -> T:
        """Repeat `attempt` until it succeeds, is refused, or the call's time is up.

        If `only` is given, no other node is asked. `patience` multiplies an attempt's timeout.
        """
        deadline = time.monotonic() + self.call_timeout
        timeout = patience * self.request_timeout
        pauses = self.pauses()
        failure: TsqError = UnavailableError("TIMEOUT", "too many calls were ahead of this one")
        async with self._calls.setdefault(background(), asyncio.Semaphore(MAX_CALLS)):
            while (left := deadline - time.monotonic()) > 0:
                node = only or self.pick()
                try:
                    await node.info(min(timeout, left))
                    return await attempt(node, min(timeout, left))
                except TsqError as error:
                    if not self.may_retry(error):
                        raise
                    failure = error
                if failure.code == "TIMEOUT":
                    timeout *= 1.5  # nsqd may be slow rather than gone.
                await asyncio.sleep(min(next(pauses), deadline - time.monotonic()))
        raise failure


def _object_in(body: bytes) -> Json:
    """Empty for anything but a JSON object, such as a proxy's error page."""
    try:
        value = json.loads(body)
    except ValueError:
        return {}
    return value if isinstance(value, dict) else {}
