"""One request to one address, and what its failure means."""

import json
import os
import re
import socket
import ssl
from collections.abc import Mapping, Sequence
from urllib.parse import quote, urlsplit

from .._errors import RefusedError, TsqError, UnavailableError
from .._models import Json
from .._runtime import PerProcess, log, printable
from .connection import Pool
from .response import BadResponse
from .waiting import Waiter

Tls = ssl.SSLContext | str | os.PathLike[str]
Trust = ssl.SSLContext | str | None
"""A context, or the text of CA certificates, or None for those of the system."""

DEFAULT_URL = "http://127.0.0.1:4151"
_UNRESERVED = re.compile(r"[A-Za-z0-9._-]*")
_DOWN_CODES = ("EXITING", "HTTP_502", "HTTP_503")


class TokensPending(UnavailableError):
    """nsqd could not apply every token of a request. `results` has the outcome of each."""

    results: Sequence[Json] = ()


class Node:
    """One address: an nsqd, or a load balancer in front of several."""

    def __init__(self, url: str, tls: Trust, headers: Mapping[str, str]) -> None:
        parts = urlsplit(url)
        if "@" in url:
            raise ValueError('give the login as secret="name:password", not in the URL')
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.port == 0:
            raise ValueError(f"url must look like {DEFAULT_URL}, not {url!r}")
        is_secure = parts.scheme == "https"
        if tls is not None and not is_secure:
            raise ValueError(f"tls is given, but {url} is not an https URL")
        self.url = url.rstrip("/")
        self.is_healthy = True
        self.is_down = False
        """Whether nsqd is known not to run, in which case its leases do not expire either."""
        self.probe_at = 0.0
        self.known_info: Json = {}
        host, port = (
            parts.hostname.encode("idna").decode(),
            parts.port or (443 if is_secure else 80),
        )
        authority = parts.netloc if parts.netloc.isascii() else f"{host}:{port}"
        self._prefix = quote(parts.path.rstrip("/"), safe="/%")
        self._head = "".join(f"{k}: {v}\r\n" for k, v in {"Host": authority, **headers}.items())
        self._pool = PerProcess(lambda: Pool(host, port, _context_of(tls) if is_secure else None))

    async def info(self, waiter: Waiter) -> Json:
        """Check once that this is an nsqd that ignores none of the library's parameters."""
        if not self.known_info:
            info = await self.send_json("GET", "/info", waiter)
            if "queues" not in info.get("features", ()):
                detail = f"{self.url} is not the HTTP port of an nsqd of tsq after 0.5.0"
                raise self._failed(RefusedError("NOT_SUPPORTED", detail))
            self.known_info = info
        return self.known_info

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
        reply = _object_in(await self.send(method, path, waiter, query, body, worker))
        if not reply:
            raise self._failed(UnavailableError("BAD_RESPONSE", f"no JSON from {self.url}{path}"))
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
        try:
            connection = await pool.acquire(waiter)
        except ssl.SSLCertVerificationError as cause:
            raise self._failed(RefusedError("BAD_CERTIFICATE", f"{self.url}: {cause}")) from cause
        except OSError as cause:
            self.is_down |= isinstance(cause, ConnectionRefusedError | socket.gaierror)
            detail = f"cannot connect to {self.url}: {cause}"
            raise self._failed(UnavailableError("UNREACHABLE", detail)) from cause
        is_kept = False
        try:
            status, reply, is_kept = await connection.exchange(
                f"{head}\r\n".encode() + body, waiter
            )
        except TimeoutError:
            detail = f"no response from {url} in {waiter.timeout:.1f} s"
            raise self._failed(UnavailableError("TIMEOUT", detail)) from None
        except OSError as cause:
            raise self._failed(UnavailableError("DISCONNECTED", f"{url}: {cause}")) from cause
        except BadResponse as cause:
            raise self._failed(UnavailableError("BAD_RESPONSE", f"{url}: {cause}")) from cause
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
            raise self._error_of(url, status, fields)
        self.is_healthy, self.is_down = True, False
        return reply

    def disconnect(self) -> None:
        self._pool.get().clear()

    def _error_of(self, url: str, status: int, reply: Json) -> TsqError:
        code, _, cause = printable(str(reply.get("message", f"HTTP_{status}"))).partition(" ")
        if code in ("TLS_REQUIRED", "HTTP_400") and url.startswith("http:"):
            cause = cause or "if nsqd has TLS, use https:// and its HTTPS port, usually 4152"
        detail = printable(f"{reply.get('detail') or cause or f'status {status}'} ({url})")
        self.is_down = code in _DOWN_CODES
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


def _encode_query(query: Mapping[str, str]) -> str:
    """`quote` is slow, and most queries need none."""
    if _UNRESERVED.fullmatch("".join(query.values())):
        return "&".join(map("=".join, query.items()))
    return "&".join(f"{name}={quote(value)}" for name, value in query.items())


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
