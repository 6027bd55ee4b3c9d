"""Sends calls to `POST /calls`. Those that are made at the same time share a request.

A call goes out at once if no other of its kind is in flight. Otherwise it first lets the threads or
coroutines that are ready run, and takes their calls along. It never waits for another request, so a
slow call delays no other. All queues of a process with the same address and login share requests.

Only one attempt of a call is shared, so each caller keeps its own deadline, retries and error. If
the shared request fails, every caller goes on alone, which its token makes safe.
"""

import threading
from collections.abc import Hashable
from dataclasses import dataclass, field

from .._errors import RefusedError, UnavailableError
from .._models import Json, encode_json
from .._runtime import PerProcess, printable
from .node import Node
from .waiting import Signal, Waiter

_PATH = "/calls"
_MAX_CALLS = 256
_MAX_BYTES = 255 * 1024
"""Of the calls in a shared request. A larger call goes alone."""
_MAX_TIMEOUT_MS = 30_000
_SHARE_OF_NSQD = 0.8
"""Of an attempt's time. nsqd then says why it cannot answer, before the caller gives up."""
_SEARCH_SECONDS = 8
"""nsqd may search for 5 s before it replies to a `list`."""
_PAGES = ("list", "list_schedules", "children")
_READS = ("find", "counts", "find_schedule")


@dataclass(slots=True)
class _Passenger:
    """A call that another caller sends."""

    encoded: bytes
    signal: Signal
    reply: Json | None = None


@dataclass(slots=True)
class _Request:
    size: int
    passengers: list[_Passenger] = field(default_factory=list)


@dataclass(slots=True)
class _Line:
    """The calls of one kind, to one address, from the threads or from one event loop."""

    senders: int = 0
    boarding: _Request | None = None


class _Lines:
    def __init__(self) -> None:
        self.lock = threading.RLock()  # A signal handler may make a call too.
        self.by_key: dict[Hashable, _Line] = {}


_lines = PerProcess(_Lines)


async def send_call(call: Json, node: Node, waiter: Waiter) -> Json:
    """Make one attempt. Returns a reply that answers the call, and raises for any other."""
    operation = call["op"]
    if operation == "list":
        waiter.timeout = max(waiter.timeout, _SEARCH_SECONDS)
    timeout_ms = round(1000 * _SHARE_OF_NSQD * waiter.limit(waiter.timeout))
    encoded = encode_json(call | {"timeout_ms": min(max(timeout_ms, 1), _MAX_TIMEOUT_MS)}).encode()
    reply = None
    if operation not in _PAGES and len(encoded) <= _MAX_BYTES:
        reply = await _share("read" if operation in _READS else "change", encoded, node, waiter)
        if reply is not None and reply["outcome"] == "again":
            reply = await _share("slow", encoded, node, waiter)
    if reply is None or reply["outcome"] == "again":
        (reply,) = await _send([encoded], node, waiter)
    outcome = reply["outcome"]
    if outcome == "refused":
        fields = {"message": reply["code"], "detail": reply.get("detail")}
        raise node.error_of(node.url + _PATH, reply["status"], fields)
    if outcome == "unknown":
        detail = printable(f"{reply['detail']} ({node.url}{_PATH})")
        raise node.failed(UnavailableError(reply["code"], detail))
    return reply


async def _share(kind: str, encoded: bytes, node: Node, waiter: Waiter) -> Json | None:
    """Returns None if the call must be sent alone."""
    lines = _lines.get()
    key = (node.identity, kind, waiter.loop())
    passenger = None
    with lines.lock:
        if (line := lines.by_key.get(key)) is None:
            line = lines.by_key[key] = _Line()
        request = line.boarding
        if request is not None and _has_room(request, encoded):
            request.size += len(encoded) + 1
            request.passengers.append(passenger := _Passenger(encoded, waiter.new_signal()))
        else:
            request = _Request(len(encoded))
            if line.senders > 0:
                line.boarding = request
            line.senders += 1
    if passenger is not None:
        return await _ride(passenger, request, line, node, waiter)
    passengers = request.passengers
    try:
        if line.boarding is request:
            await waiter.sleep(0)
        _end_boarding(line, request)
        # A caller that has given up must not have its change made afterwards.
        passengers = [one for one in passengers if not one.signal.is_abandoned]
        own, *others = await _send([encoded, *(one.encoded for one in passengers)], node, waiter)
        for one, reply in zip(passengers, others, strict=True):
            one.reply = reply
        return own
    except RefusedError:
        if not passengers:
            raise
        return None  # The refusal may be due to the other calls, as by a proxy's limit on size.
    finally:
        with lines.lock:
            _end_boarding(line, request)
            line.senders -= 1
            if line.senders == 0:
                del lines.by_key[key]
        for one in passengers:
            one.signal.set()


def _has_room(request: _Request, encoded: bytes) -> bool:
    return len(request.passengers) + 1 < _MAX_CALLS and request.size + len(encoded) < _MAX_BYTES


def _end_boarding(line: _Line, request: _Request) -> None:
    with _lines.get().lock:
        if line.boarding is request:
            line.boarding = None


async def _ride(
    passenger: _Passenger, request: _Request, line: _Line, node: Node, waiter: Waiter
) -> Json | None:
    if not await passenger.signal.wait(waiter.limit(waiter.timeout)):
        _end_boarding(line, request)  # Its sender may be what this signal handler has interrupted.
        detail = f"no response from {node.url}{_PATH} in {waiter.timeout:.1f} s"
        raise node.failed(UnavailableError("TIMEOUT", detail))
    if passenger.reply is not None:
        node.succeeded()
    return passenger.reply


async def _send(calls: list[bytes], node: Node, waiter: Waiter) -> list[Json]:
    body = b'{"calls":[%b]}' % b",".join(calls)
    replies = (await node.send_json("POST", _PATH, waiter, None, body))["replies"]
    if not isinstance(replies, list) or len(replies) != len(calls):
        detail = f"{node.url}{_PATH} has not replied to each call"
        raise node.failed(UnavailableError("BAD_RESPONSE", detail))
    return replies
