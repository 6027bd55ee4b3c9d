"""Checks the size of a message that nsqd sees only after the commit."""

from contextlib import suppress

from .._errors import RefusedError, TsqError
from .._http.node import Node
from .._http.transport import Transport
from .._http.waiting import Waiter
from .._models import Json, encode_json
from .outgoing import Outgoing

_DEFAULT_LIMIT = 2**20
_ADDED_BYTES = 128
"""Room for the headers that the outbox and its relay add, such as a token."""


class SizeLimit:
    """nsqd's `--max-msg-size`. It is asked for only if a message exceeds the default."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._limit = _DEFAULT_LIMIT

    async def check(self, waiter: Waiter, messages: list[Outgoing]) -> None:
        """Raises `RefusedError` before any SQL runs, so that the transaction stays usable."""
        size = max(map(_size_of, messages), default=0)
        if size <= self._limit:
            return
        source = "unless nsqd says otherwise, which it has not"
        with suppress(TsqError):
            limited = type(waiter)(call_timeout=self._transport.request_timeout)
            info = await self._transport.call(limited, _read_limits)
            if "max_msg_size" in info:
                self._limit, source = info["max_msg_size"], "in nsqd"
        if size > self._limit:
            problem = f"a message has about {size} bytes with its headers"
            limit = f"--max-msg-size is {self._limit} {source}"
            raise RefusedError("MSG_TOO_BIG", f"{problem}, and {limit}")


async def _read_limits(node: Node, waiter: Waiter) -> Json:
    return await node.send_json("GET", "/info", waiter, {"limits": "true"})


def _size_of(message: Outgoing) -> int:
    labels = encode_json([message.id, message.key, message.headers])
    return len(message.body) + len(labels.encode()) + _ADDED_BYTES
