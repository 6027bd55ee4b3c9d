"""Sends the progress of running jobs. Only the latest value counts, so a handler just stores it."""

from collections.abc import Callable, Iterable

from .._http.node import Node
from .._runtime import start_thread
from .lease import Lease

MIN_INTERVAL = 0.1
_REPEAT = 2.0
"""nsqd keeps progress only in memory, so it is repeated for a node that has taken over."""
_MAX_PER_REQUEST = 100


class ProgressSender:
    """Has one request at a time for each node, so that no value overtakes a later one."""

    def __init__(self, send: Callable[[list[Lease]], object]) -> None:
        self._send = send
        self._busy: set[Node] = set()

    def send_due(self, running: Iterable[Lease], now: float) -> None:
        due: dict[Node, list[Lease]] = {}
        busy = set(self._busy)
        for lease in running:
            if (text := lease.run.progress) is None or lease.node in busy:
                continue
            if now - lease.progress_at >= (_REPEAT if text == lease.progress else MIN_INTERVAL):
                lease.progress, lease.progress_at = text, now
                due.setdefault(lease.node, []).append(lease)
        for node, leases in due.items():
            self._busy.add(node)
            start_thread("progress", self._send_all, node, leases)

    def _send_all(self, node: Node, leases: list[Lease]) -> None:
        try:
            for start in range(0, len(leases), _MAX_PER_REQUEST):
                self._send(leases[start : start + _MAX_PER_REQUEST])
        finally:
            self._busy.discard(node)
