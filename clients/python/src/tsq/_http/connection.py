"""Connections to one address, each with one request at a time."""

import os
import socket
import ssl
import time
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from .resolver import Address, Resolver
from .response import HttpResponse, ResponseReader
from .waiting import MAX_CALLS, Waiter, is_ready

_PIECE_BYTES = 65_536
_MAX_IDLE = 15.0
"""An older connection is not reused, since a firewall may have forgotten it."""


class Connection:
    def __init__(self, sock: socket.socket) -> None:
        self._own(sock)
        self.opened_at = self.used_at = time.monotonic()

    def _own(self, sock: socket.socket) -> None:
        self._socket = sock
        # A queue need not be closed. In a reference cycle, the collector could finalize the socket
        # before `__del__` has run, and warn of it. Holding it here prevents that.
        weakref.finalize(self, sock.close).atexit = False

    async def connect(self, address: Address, waiter: Waiter, seconds: float) -> None:
        sock = self._socket
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # Otherwise the kernel takes megabytes at once, and a slow upload shows no progress.
        with suppress(AttributeError, OSError):
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, _PIECE_BYTES // 4)
        with suppress(BlockingIOError, InterruptedError):
            sock.connect(address[1])
        await waiter.until_ready(sock, True, seconds)
        if code := sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            raise OSError(code, os.strerror(code))

    async def secure(self, tls: ssl.SSLContext, host: str, waiter: Waiter) -> None:
        sock = tls.wrap_socket(
            self._socket, server_hostname=host.rstrip("."), do_handshake_on_connect=False
        )
        self._own(sock)
        await self._complete(sock.do_handshake, False, waiter, 2 * waiter.timeout)

    async def exchange(self, request: bytes, waiter: Waiter) -> HttpResponse:
        sock = self._socket
        receive = partial(sock.recv, _PIECE_BYTES)
        reader = ResponseReader(partial(self._complete, receive, False, waiter, waiter.timeout))
        rest = memoryview(request)
        try:
            while rest:
                send = partial(sock.send, rest[:_PIECE_BYTES])
                rest = rest[await self._complete(send, True, waiter, waiter.timeout) :]
        except OSError:
            # A server that refuses a large body responds without reading it.
            if not is_ready(sock, False, 0):
                raise
            return (await reader.read())._replace(keeps_connection=False)
        await waiter.until_ready(sock, False, waiter.timeout)
        return await reader.read()

    async def _complete[T](
        self, operation: Callable[[], T], writes: bool, waiter: Waiter, seconds: float
    ) -> T:
        while True:
            try:
                return operation()
            except ssl.SSLWantReadError:
                to_write = False
            except ssl.SSLWantWriteError:
                to_write = True
            except BlockingIOError:
                to_write = writes
            await waiter.until_ready(self._socket, to_write, seconds)

    def is_reusable(self) -> bool:
        """An idle connection is readable only if the server has closed it."""
        return time.monotonic() - self.used_at < _MAX_IDLE and not is_ready(self._socket, False, 0)

    def close(self) -> None:
        """This sends nothing, so a forked child may close its copy of its parent's connection."""
        with suppress(OSError):
            self._socket.close()

    def __del__(self) -> None:
        self.close()


class Pool:
    """The idle connections of one process, which all its queues and clients share.

    It needs no lock: a deque's operations are atomic.
    """

    def __init__(self, host: str, port: int, tls: ssl.SSLContext | None) -> None:
        self.users: weakref.WeakSet[object] = weakref.WeakSet()
        self._host = host
        self._tls = tls
        self._resolver = Resolver(host, port)
        self._idle: deque[Connection] = deque(maxlen=MAX_CALLS)
        self._cleared_at = 0.0
        self._failed: deque[Address] = deque(maxlen=16)

    async def acquire(self, waiter: Waiter) -> Connection:
        with suppress(IndexError):
            while not (connection := self._idle.pop()).is_reusable():
                connection.close()
            return connection
        # A name may have an address that never answers, such as that of a broken IPv6 route.
        addresses = sorted(await self._resolver.addresses(waiter), key=list(self._failed).count)
        for address in addresses[:-1]:
            try:
                return await self._open(address, waiter, waiter.limit(waiter.timeout) / 2)
            except OSError as error:
                if isinstance(error, ssl.SSLCertVerificationError):
                    raise
        return await self._open(addresses[-1], waiter, 2 * waiter.timeout)

    async def _open(self, address: Address, waiter: Waiter, seconds: float) -> Connection:
        connection = Connection(socket.socket(address[0], socket.SOCK_STREAM))
        try:
            await connection.connect(address, waiter, seconds)
            if self._tls is not None:
                await connection.secure(self._tls, self._host, waiter)
        except BaseException:
            connection.close()
            self._failed.append(address)
            raise
        return connection

    def release(self, connection: Connection) -> None:
        if connection.opened_at < self._cleared_at:
            connection.close()
        else:
            connection.used_at = time.monotonic()
            self._idle.append(connection)

    def clear(self) -> None:
        """Use new connections from now on. Requests in progress continue."""
        self._cleared_at = time.monotonic()
        with suppress(IndexError):
            while True:
                self._idle.pop().close()
