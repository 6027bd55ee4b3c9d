"""One request to one address, and what its failure means."""

import json
import os
import re
import socket
import ssl
from collections.abc import Mapping, Sequence
from functools import partial
from urllib.parse import quote, urlsplit
from weakref import WeakValueDictionary

from .._errors import RefusedError, TsqError, UnavailableError
from .._models import Json
from .._runtime import PerProcess, log, printable
from . import origin
from .connection import Pool
from .response import BadResponse, TcpProtocol
from .shared_steps import share_step
from .waiting import Waiter

Tls = ssl.SSLContext | str | os.PathLike[str]
Trust = ssl.SSLContext | str | None
"""A context, or the text of CA certificates, or None for those of the system."""

_CAUSE_BY_CODE = {"MSG_EMPTY": "a message's body must not be empty"} | dict.fromkeys(
    ("INVALID_TOPIC", "INVALID_CHANNEL", "INVALID_ARG_TOPIC", "INVALID_ARG_CHANNEL"),
    'a name has 1 to 64 letters, digits, ".", "_" and "-"',
)
"""For the codes that nsqd sends without a text, as NSQ does."""
_NOT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")
"""OpenSSL's reasons for a response in plain text, before and since its release 3.2."""
_UNRESERVED = re.compile(r"[A-Za-z0-9._-]*")
_DOWN_CODES = ("EXITING", "HTTP_404", "HTTP_502", "HTTP_503")
_pools: PerProcess[WeakValueDictionary[object, Pool]] = PerProcess(WeakValueDictionary)
"""Each lasts as long as a queue or client has its address."""


class TokensPending(UnavailableError):
    """nsqd could not apply every token of a request. `results` has the outcome of each."""

    results: Sequence[Json] = ()


class MessagesRefused(RefusedError):
    """Some ids of a request are taken. For a batch, `messages` has the outcome of each."""

    messages: Sequence[Json] = ()


class Node:
    """One address: an nsqd, or a load balancer in front of several."""

    def __init__(self, url: str, tls: Trust, headers: Mapping[str, str]) -> None:
        parts = urlsplit(url)
        is_secure = parts.scheme == "https"
        if tls is not None and not is_secure:
            raise ValueError(f"tls is given, but {url} is not an https URL")
        self.url = url
        self.is_healthy = True
        self.is_down = False
        """Whether nsqd is known not to run, in which case its leases do not expire either."""
        self.probe_at = 0.0
        self.known_info: Json = {}
        """The latest response to `/info`. It outlasts a failure, during which leases need it."""
        self._may_have_restarted = False
        host, port = (
            (parts.hostname or "").encode("idna").decode(),
            parts.port or (443 if is_secure else 80),
        )
        authority = parts.netloc if parts.netloc.isascii() else f"{host}:{port}"
        self._prefix = quote(parts.path, safe="/%")
        self._head = "".join(f"{k}: {v}\r\n" for k, v in {"Host": authority, **headers}.items())
        self._pool = PerProcess(partial(_shared_pool, host, port, is_secure, tls))
        self.identity = (url, self._head, tls)
        """Equal for the nodes of two queues if either may send the other's calls."""

    async def info(self, waiter: Waiter) -> Json:
        """What nsqd says of itself. After a failure it may have restarted, and is asked again."""
        if self.known_info and not self._may_have_restarted:
            return self.known_info
        return await self.read_info(waiter)

    async def read_info(self, waiter: Waiter) -> Json:
        await share_step((self, "info"), self.url, waiter, partial(self._learn, waiter))
        return self.known_info

    async def _learn(self, waiter: Waiter) -> None:
        """Check that this is an nsqd of a supported release."""
        try:
            info = await self.send_json("GET", "/info", waiter)
        except RefusedError as error:
            if error.code != "NOT_FOUND":
                raise
            what = "the web UI, or has a path that nsqd lacks" if self._prefix else "the web UI"
            raise self._wrong_port(f"{what}; {origin.RIGHT_PORT}") from None
        if origin.NEEDED_FEATURE not in info.get("features", ()):
            daemon = origin.other_daemon(info)
            raise self._not_from_nsqd("/info") if daemon is None else self._wrong_port(daemon)
        self.known_info, self._may_have_restarted = info, False

    async def send_json(
        self,
        method: str,
        path: str,
        waiter: Waiter,
        query: Mapping[str, str] | None = None,
        fields: Json | bytes | None = None,
        worker: str | None = None,
    ) -> Json:
        """Like `send`, with a JSON object in each direction."""
        body = json.dumps(fields).encode() if isinstance(fields, dict) else fields or b""
        reply = _object_in(await self._request(method, path, waiter, query, body, worker))
        if not origin.is_nsqd_json(path, reply):
            raise self._not_from_nsqd(path)
        # `/info` is read after a failure, and may work while the failing request still does not.
        if path != "/info" or not self.known_info:
            self.succeeded()
        return reply

    async def send(
        self,
        method: str,
        path: str,
        waiter: Waiter,
        query: Mapping[str, str] | None = None,
        body: bytes = b"",
        worker: str | None = None,
    ) -> bytes:
        """Send one request. `UnavailableError` means that it is worth repeating."""
        reply = await self._request(method, path, waiter, query, body, worker)
        if not origin.is_nsqd_text(path, reply):
            raise self._not_from_nsqd(path)
        self.succeeded()
        return reply

    async def _request(
        self,
        method: str,
        path: str,
        waiter: Waiter,
        query: Mapping[str, str] | None,
        body: bytes,
        worker: str | None,
    ) -> bytes:
        target = self._prefix + path
        if query:
            target += "?" + _encode_query(query)
        head = f"{method} {target} HTTP/1.1\r\n{self._head}"
        if worker is not None:
            head += f"X-Tsq-Worker: {worker}\r\n"
        if method != "GET":
            head += f"Content-Type: application/octet-stream\r\nContent-Length: {len(body)}\r\n"
        url = self.url + path
        pool = self._pool.get()
        if self not in pool.users:
            pool.users.add(self)
        try:
            connection = await pool.acquire(waiter)
        except ssl.SSLCertVerificationError as cause:
            raise self.failed(RefusedError("BAD_CERTIFICATE", f"{self.url}: {cause}")) from cause
        except OSError as cause:
            if isinstance(cause, ssl.SSLError) and getattr(cause, "reason", None) in _NOT_TLS:
                raise self._wrong_port(f"a port without TLS; {origin.RIGHT_PORT}") from cause
            self.is_down |= isinstance(cause, ConnectionRefusedError | socket.gaierror)
            detail = f"cannot connect to {self.url}: {cause}"
            raise self.failed(UnavailableError("UNREACHABLE", detail)) from cause
        is_kept = False
        try:
            status, reply, is_kept = await connection.exchange(
                f"{head}\r\n".encode() + body, waiter
            )
        except TimeoutError:
            detail = f"no response from {url} in {waiter.timeout:.1f} s"
            raise self.failed(UnavailableError("TIMEOUT", detail)) from None
        except OSError as cause:
            raise self.failed(UnavailableError("DISCONNECTED", f"{url}: {cause}")) from cause
        except TcpProtocol as cause:
            raise self._wrong_port(f"the TCP port of {cause.daemon}; {origin.RIGHT_PORT}") from None
        except BadResponse as cause:
            raise self.failed(UnavailableError("BAD_RESPONSE", f"{url}: {cause}")) from cause
        finally:
            if is_kept:
                pool.release(connection)
            else:
                connection.close()
        if status != 200:
            fields = _object_in(reply)
            if status == 413:
                limits = "nsqd's --max-msg-size, 1 MiB by default, and the limit of any proxy"
                fields.setdefault("detail", f"the request has {len(body)} bytes; see {limits}")
            raise self.error_of(url, status, fields)
        return reply

    def disconnect(self) -> None:
        self._pool.get().clear()

    def close(self) -> None:
        """Close the connections, unless another queue or client uses them."""
        pool = self._pool.get()
        pool.users.discard(self)
        if not pool.users:
            pool.clear()

    def error_of(self, url: str, status: int, reply: Json) -> TsqError:
        if origin.is_nsqd_error(reply):
            code, _, cause = printable(reply["message"]).partition(" ")
            is_temporary = status >= 500 or status in (408, 429)
        else:
            code, cause = f"HTTP_{status}", str(reply.get("message", ""))
            is_temporary = status not in origin.ABOUT_THE_REQUEST
            if is_temporary and not cause:
                cause = f"status {status}, which is not nsqd's response"
        if code in ("TLS_REQUIRED", "HTTP_400") and url.startswith("http:"):
            cause = cause or "if nsqd has TLS, use https:// and its HTTPS port, usually 4152"
        cause = cause or _CAUSE_BY_CODE.get(code, "")
        detail = printable(f"{reply.get('detail') or cause or f'status {status}'} ({url})")
        self.is_down = code in _DOWN_CODES
        if code == "ID_TAKEN":
            refusal = MessagesRefused(code, detail)
            refusal.messages = reply.get("messages", ())
            return refusal
        if "results" in reply:
            pending = TokensPending(code, detail)
            pending.results = reply["results"]
            # A node that has applied every response needs no new connection.
            is_applied = all(
                one.get("unsaved") or one["outcome"] in ("ok", "lost") for one in pending.results
            )
            return pending if is_applied else self.failed(pending)
        # A full topic is reported at once, so that the application can slow down.
        if is_temporary and code != "TOPIC_FULL":
            return self.failed(UnavailableError(code, detail))
        return RefusedError(code, detail)

    def _not_from_nsqd(self, path: str) -> TsqError:
        """A proxy has responded with status 200, as for a maintenance page."""
        self.is_down = True
        detail = f"the response from {self.url}{path} is not nsqd's"
        return self.failed(UnavailableError("BAD_RESPONSE", detail))

    def _wrong_port(self, what: str) -> TsqError:
        """An address that has been nsqd's is not mistyped, so nsqd may return there."""
        if self.known_info:
            return self.failed(UnavailableError("BAD_RESPONSE", f"{self.url} is now {what}"))
        return self.failed(RefusedError("NOT_SUPPORTED", f"{self.url} is {what}"))

    def succeeded(self) -> None:
        self.is_healthy, self.is_down = True, False

    def failed(self, error: TsqError) -> TsqError:
        self._may_have_restarted = True
        if self.is_healthy:
            log.warning("a request has failed: %s", str(error))
        self.is_healthy = False
        # A load balancer may choose another node only for a new connection.
        self.disconnect()
        return error


def _encode_query(query: Mapping[str, str]) -> str:
    """`quote` is slow, and most queries need none."""
    if _UNRESERVED.fullmatch("".join(query.values())):
        return "&".join(map("=".join, query.items()))
    return "&".join(f"{name}={quote(value)}" for name, value in query.items())


def _shared_pool(host: str, port: int, is_secure: bool, tls: Trust) -> Pool:
    """A connection has no login, since each request carries its own."""
    pools, key = _pools.get(), (host, port, is_secure, tls)
    if (pool := pools.get(key)) is None:
        pool = pools.setdefault(key, Pool(host, port, _context_of(tls) if is_secure else None))
    return pool


def _context_of(tls: Trust) -> ssl.SSLContext:
    if tls is None or isinstance(tls, str):
        return ssl.create_default_context(cadata=tls)
    return tls


def _object_in(body: bytes) -> Json:
    """Empty for anything but a JSON object, such as a proxy's error page."""
    try:
        value = json.loads(body)
    except ValueError:
        return {}
    return value if isinstance(value, dict) else {}
