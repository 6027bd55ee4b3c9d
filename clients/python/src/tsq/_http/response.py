"""Reads one response of HTTP/1.1, from nsqd or from a proxy in front of it."""

import re
from collections.abc import Awaitable, Callable
from typing import NamedTuple

_MAX_HEAD_BYTES = 65_536
_STATUS_LINE = re.compile(rb"http/1\.([01]) (\d{3})\b")
_FRAMING_HEADER = re.compile(rb"\r\n(content-length|transfer-encoding|connection):[ \t]*([^\r]*)")
_CHUNK_SIZE = re.compile(rb"[0-9a-fA-F]{1,15}\b")


class BadResponse(Exception):
    """The peer does not speak HTTP."""


class TcpProtocol(BadResponse):
    """The peer speaks NSQ's TCP protocol."""

    def __init__(self, frame: bytearray) -> None:
        # Only nsqd puts the frame's type between the size and the text.
        self.daemon = "nsqd" if frame[4] == 0 else "nsqlookupd"


class HttpResponse(NamedTuple):
    status: int
    body: bytes
    keeps_connection: bool


class ResponseReader:
    def __init__(self, receive: Callable[[], Awaitable[bytes]]) -> None:
        """`receive` returns the next bytes of the connection, and none at its end."""
        self._receive = receive
        self._buffer = bytearray()

    async def read(self) -> HttpResponse:
        status = 100
        while status < 200:
            head = (await self._until(b"\r\n\r\n")).lower()
            if (line := _STATUS_LINE.match(head)) is None:
                raise BadResponse("invalid status line")
            status = int(line[2])
            is_persistent = line[1] == b"1"
        headers = dict(_FRAMING_HEADER.findall(head))
        if status in (204, 304):
            body = b""
        elif b"chunked" in headers.get(b"transfer-encoding", b""):
            body = await self._chunks()
        elif (length := headers.get(b"content-length")) is not None:
            if not length.rstrip().isdigit() or len(length) > 20:
                raise BadResponse("invalid Content-Length")
            body = await self._take(int(length))
        else:
            while more := await self._receive():
                self._buffer += more
            return HttpResponse(status, bytes(self._buffer), False)
        is_closing = b"close" in headers.get(b"connection", b"")
        return HttpResponse(status, body, is_persistent and not is_closing and not self._buffer)

    async def _chunks(self) -> bytes:
        chunks = []
        while True:
            if (digits := _CHUNK_SIZE.match(await self._until(b"\r\n"))) is None:
                raise BadResponse("invalid chunk size")
            if (size := int(digits[0], 16)) == 0:
                break
            chunks.append(await self._take(size))
            if await self._take(2) != b"\r\n":
                raise BadResponse("a chunk is longer than its size")
        while await self._until(b"\r\n"):
            pass  # A trailer.
        return b"".join(chunks)

    async def _until(self, end: bytes) -> bytes:
        while (index := self._buffer.find(end)) < 0:
            if self._buffer.startswith(b"\0\0") and b"E_BAD_PROTOCOL" in self._buffer:
                raise TcpProtocol(self._buffer)
            if len(self._buffer) > _MAX_HEAD_BYTES:
                raise BadResponse("headers too long")
            await self._fill()
        line = bytes(self._buffer[:index])
        del self._buffer[: index + len(end)]
        return line

    async def _take(self, count: int) -> bytes:
        while len(self._buffer) < count:
            await self._fill()
        taken = bytes(self._buffer[:count])
        del self._buffer[:count]
        return taken

    async def _fill(self) -> None:
        if not (more := await self._receive()):
            raise ConnectionResetError("the connection was closed before a complete HTTP response")
        self._buffer += more
