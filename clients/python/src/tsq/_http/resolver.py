"""Looks up a host name, without letting a slow DNS server hold up every connection."""

import ipaddress
import socket
import time
from typing import Any

from .._runtime import start_thread
from .waiting import Waiter

Address = tuple[socket.AddressFamily, Any]

_LOOKUP_TIMEOUT = 30.0
_REFRESH_TIMEOUT = 0.25
"""How long a connection waits for a new answer, before it uses the previous one."""


class _Lookup:
    """`getaddrinfo` has no timeout, so it gets a thread, which ends with it."""

    def __init__(self) -> None:
        self.began = time.monotonic()
        self.is_done = False
        self.error: OSError = TimeoutError("the name's lookup has timed out")


class Resolver:
    def __init__(self, host: str, port: int) -> None:
        self._target = host, port
        self._lookup: _Lookup | None = None
        self._addresses: list[Address] = []
        try:
            is_ipv6 = ipaddress.ip_address(host).version == 6
        except ValueError:
            self._is_name = True
        else:
            self._is_name = False
            self._addresses = [(socket.AF_INET6 if is_ipv6 else socket.AF_INET, self._target)]

    async def addresses(self, waiter: Waiter) -> list[Address]:
        if not self._is_name:
            return self._addresses
        lookup = self._lookup
        if lookup is None or lookup.is_done:
            lookup = self._lookup = _Lookup()
            try:
                start_thread("lookup", self._look_up, lookup)
            except RuntimeError:  # Python starts no threads while it exits.
                self._look_up(lookup)
        if self._addresses:
            end = min(lookup.began + _REFRESH_TIMEOUT, (time.monotonic() + waiter.deadline) / 2)
        else:
            end = time.monotonic() + waiter.limit(_LOOKUP_TIMEOUT)
        pause = 0.0005
        while not lookup.is_done and time.monotonic() < end:
            await waiter.sleep(pause)
            pause = min(2 * pause, 0.02)
        if not (addresses := self._addresses):
            raise lookup.error
        return addresses

    def _look_up(self, lookup: _Lookup) -> None:
        try:
            found = socket.getaddrinfo(*self._target, type=socket.SOCK_STREAM)
            self._addresses = [(family, address) for family, _, _, _, address in found]
        except OSError as error:
            lookup.error = error
            if error.errno != socket.EAI_AGAIN:  # The name is gone, rather than the DNS server.
                self._addresses = []
        finally:
            lookup.is_done = True
