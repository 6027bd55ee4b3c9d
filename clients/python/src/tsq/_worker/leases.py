"""Renews a worker's leases, and repeats its responses until nsqd confirms them."""

import math
import threading
import time
from collections.abc import Callable, Sequence

from .._errors import RefusedError, TsqError
from .._http.node import Node, TokensPending
from .._http.transport import Transport
from .._http.waiting import Waiter, run
from .._models import Json, encode_json
from .._runtime import log, printable, start_thread
from .lease import FINISH, TOO_LONG, Lease, Response, tokens_of

_MAX_TOKENS = 1000
_MAX_RESULT_CHARACTERS = 128 * 1024
"""Of the results that share a request, so that it passes a proxy's usual limit of 1 MiB."""
_TOO_LARGE = ("HTTP_413", "BODY_TOO_BIG")
_MAX_FINISH_REQUESTS = 2
"""For each node. While one waits for a sync, the other can join the next sync."""
_MAX_UNSAVED = 100
"""How many unsaved responses are repeated at a time, or as many as the worker has slots."""
_OUTAGE = 60.0
"""How long jobs continue while nsqd is known to be down."""


class Leases:
    """Each request has a thread, so that none waits for an earlier one at a silent node.

    The worker's lock guards all state. Callers hold it, except for `renew`, and it is never held
    during a request.
    """

    def __init__(
        self,
        transport: Transport,
        topic: str,
        worker_id: str,
        changed: threading.Condition,
        on_lost: Callable[[Lease], None],
        on_cancelled: Callable[[Lease], None],
        concurrency: int = 1,
    ) -> None:
        self.held: set[Lease] = set()
        """The leases to renew."""
        self.unconfirmed: set[Lease] = set()
        """The leases whose response is being sent."""
        self.unsaved: set[Lease] = set()
        """Those whose response nsqd has applied, but could not save."""
        self.is_stopping = False
        self.is_closed = False
        self.run_limit = 0.0
        """The channel's `max_run_time`, or 0 if it has none."""
        self._transport = transport
        self._topic = topic
        self._worker_id = worker_id
        self._changed = changed
        self._on_lost = on_lost
        self._on_cancelled = on_cancelled
        self._max_unsaved = max(_MAX_UNSAVED, concurrency)
        self._finishes: dict[Node, list[Lease]] = {node: [] for node in transport.nodes}
        self._finish_requests = dict.fromkeys(transport.nodes, 0)

    def note_limit(self, reply: Json) -> None:
        if limit_ms := reply.get("run_limit_ms"):
            self.run_limit = limit_ms / 1000

    def note_results(self, leases: list[Lease], reply: Json) -> None:
        for lease, result in zip(leases, reply.get("results", ()), strict=False):
            if "result_error" in result:
                self.report_bad_result(lease, result["result_error"])

    def report_bad_result(self, lease: Lease, problem: str) -> None:
        text = "%s: %s has finished without its result: %s"
        log.error(text, self._topic, lease.label, printable(problem))

    def send_progress(self, leases: list[Lease]) -> None:
        """Called without the lock. A value that is lost is sent again later."""
        if isinstance(error := self._send(leases, ("/progress", {}))[1], RefusedError):
            log.error("%s: cannot report progress: %s", self._topic, str(error))

    def limit_of(self, lease: Lease) -> float:
        return lease.run_limit or self.run_limit or math.inf

    def is_in_doubt(self, lease: Lease, now: float) -> bool:
        """Whether nsqd may be about to give the message to another worker."""
        if lease.failed_at < lease.renewed_at:
            return False  # At most this process is slow, and then the backup renews the lease.
        period = self._transport.lease - self._transport.interval
        silence = now - max(lease.renewed_at, lease.node_down_at)
        # The last renewal precedes the outage, and the next one follows it only after a pause.
        return silence >= period or now - lease.renewed_at >= _OUTAGE + period

    def renew_older_than(self, renewed_at: float) -> None:
        due: dict[Node, list[Lease]] = {}
        for lease in self.held:
            if lease.renewed_at <= renewed_at:
                due.setdefault(lease.node, []).append(lease)
        for leases in due.values():
            for start in range(0, len(leases), _MAX_TOKENS):
                start_thread("renewal", self.renew, leases[start : start + _MAX_TOKENS])

    def renew(self, leases: list[Lease]) -> set[Lease]:
        """Send one renewal, for leases from one node. Returns those whose jobs may run."""
        sent_at = time.monotonic()
        outcomes, error = self._send(
            leases, ("/extend", {"stopping": "true"} if self.is_stopping else {})
        )
        if isinstance(error, RefusedError):
            log.error("%s: cannot renew leases: %s", self._topic, str(error))
        confirmed = set()
        with self._changed:
            for lease, outcome in zip(leases, outcomes, strict=True):
                if outcome in ("ok", "stop"):
                    lease.renewed_at = max(lease.renewed_at, sent_at)
                    if outcome == "ok":
                        confirmed.add(lease)
                    else:
                        self._on_cancelled(lease)
                elif outcome == "lost":
                    self.held.discard(lease)
                    self._on_lost(lease)
                else:
                    lease.failed_at = max(lease.failed_at, sent_at)
        return confirmed

    def respond(self, lease: Lease, response: Response) -> None:
        """Send the first response for a lease, unless that is lost."""
        if lease.response is not None or lease not in self.held:
            return
        lease.response = response
        self.unconfirmed.add(lease)
        if response != FINISH:
            start_thread("response", self._deliver, [lease], response, False)
            return
        self._finishes[lease.node].append(lease)
        if self._finish_requests[lease.node] < _MAX_FINISH_REQUESTS:
            self._finish_requests[lease.node] += 1
            start_thread("finishes", self._send_finishes, lease.node)

    def repeat_finishes(self, leases: list[Lease]) -> None:
        """Take over finishes from one node, whose first request has failed."""
        if leases:
            self.unconfirmed.update(leases)
            start_thread("response", self._deliver, leases, FINISH, True)

    def keep_unsaved(self, lease: Lease) -> bool:
        """Free the slot of an unsaved response, and return whether to repeat it for a next node.

        Beyond the limit it is given up, since a worker that stopped could not empty a full disk.
        """
        self.held.discard(lease)
        if not self.unsaved:
            log.warning("%s: nsqd has not saved a response, so the worker repeats it", self._topic)
        if len(self.unsaved) < self._max_unsaved:
            self.unsaved.add(lease)
            self._changed.notify_all()
        if lease in self.unsaved:
            return True
        reason = "nsqd has applied the response, but cannot save or replicate it"
        self.warn_unconfirmed(lease, reason)
        return False

    def warn_unconfirmed(self, lease: Lease, reason: str) -> None:
        log.warning("%s: %s may run again: %s", self._topic, lease.label, reason)

    def _send_finishes(self, node: Node) -> None:
        """The jobs that end while the requests are under way share the next."""
        failed: list[Lease] = []
        while True:
            with self._changed:
                self.repeat_finishes(failed)
                if not (leases := _first_request_of(self._finishes[node])):
                    self._finish_requests[node] -= 1
                    return
                del self._finishes[node][: len(leases)]
            failed, _ = self._try_response(leases, FINISH, is_repeat=False)

    def _deliver(self, leases: list[Lease], response: Response, is_repeat: bool) -> None:
        period = self._transport.lease
        began = time.monotonic()
        for pause in self._transport.pauses():
            leases, error = self._try_response(leases, response, is_repeat)
            if not leases or error is None or self.is_closed:
                break
            now = time.monotonic()
            is_invalid = isinstance(error, RefusedError) and error.code.startswith("INVALID")
            if self.is_stopping or error.code == "WRONG_NODE":
                end = min(max(began, leases[0].node_down_at) + period, began + max(period, _OUTAGE))
            else:
                end = began + max(10 * period, _OUTAGE)
            if is_invalid or now > end:
                for lease in leases:
                    self.warn_unconfirmed(lease, str(error))
                break
            is_repeat = True
            time.sleep(pause)
        self._forget(leases)

    def _try_response(
        self, leases: list[Lease], response: Response, is_repeat: bool
    ) -> tuple[list[Lease], TsqError | None]:
        """Returns the leases for which it must be repeated, and why."""
        outcomes, error = self._send(leases, response)
        ended: list[Lease] = []
        failed: list[Lease] = []
        for lease, outcome in zip(leases, outcomes, strict=True):
            has_ended = outcome in ("ok", "lost")
            if outcome == "unsaved":
                with self._changed:
                    has_ended = not self.keep_unsaved(lease)
            (ended if has_ended else failed).append(lease)
            # A repeat gets `lost` also if the earlier request was applied. At the run time's
            # limit, nsqd may have failed the attempt itself.
            if outcome == "lost" and not is_repeat and response != TOO_LONG:
                self.warn_unconfirmed(lease, "its lease had ended")
        self._forget(ended)
        return failed, error

    def _forget(self, leases: list[Lease]) -> None:
        with self._changed:
            self.held.difference_update(leases)
            self.unconfirmed.difference_update(leases)
            self.unsaved.difference_update(leases)
            self._changed.notify_all()

    def _send(self, leases: list[Lease], request: Response) -> tuple[list[str], TsqError | None]:
        """Returns an outcome for each lease, and the error if the request has failed."""
        transport = self._transport
        origin = leases[0].node
        node = origin if any(lease.is_pinned for lease in leases) else transport.pick(origin)
        path, fields = request
        text = encode_json(fields | {"tokens": tokens_of(leases, path)})
        body = text.encode(errors="backslashreplace")  # An error may have a lone surrogate.
        waiter = Waiter(transport.request_timeout)
        try:
            reply = run(node.send_json("POST", path, waiter, None, body, self._worker_id))
        except TsqError as error:
            if error.code == "INVALID_ARG_DELAY":  # A handler's `Postpone` is beyond the limit.
                log.error("%s: %s has failed: %s", self._topic, leases[0].label, str(error))
                return self._send(leases, ("/requeue", {"error": str(error)}))
            if error.code in _TOO_LARGE and path == "/finish" and self._drop_result(leases, error):
                return self._send(leases, request)
            # In a cluster, any node that is still up may take over and let the lease expire.
            holders = transport.nodes if "peers" in origin.known_info else [origin]
            for lease in leases:
                lease.is_pinned |= error.code == "WRONG_NODE" and "peers" not in origin.known_info
                if all(holder.is_down for holder in holders):
                    lease.node_down_at = time.monotonic()
            if isinstance(error, TokensPending):
                return outcomes_of(error.results), error
            return ["unavailable"] * len(leases), error
        self.note_limit(reply)
        self.note_results(leases, reply)
        return outcomes_of(reply["results"]), None

    def _drop_result(self, leases: list[Lease], error: TsqError) -> bool:
        """A proxy may have a lower limit than nsqd, and the job must not run again for that."""
        if not (kept := [one for one in leases if one.result and one.result.get("result_json")]):
            return False
        largest = max(kept, key=lambda one: one.result_size)
        largest.result = {"result_error": f"its request was refused: {error}"}
        self.report_bad_result(largest, largest.result["result_error"])
        return True


def _first_request_of(finishes: list[Lease]) -> list[Lease]:
    size = 0
    for count, lease in enumerate(finishes):
        size += lease.result_size
        if count == _MAX_TOKENS or (count > 0 and size > _MAX_RESULT_CHARACTERS):
            return finishes[:count]
    return finishes[:]


def outcomes_of(results: Sequence[Json]) -> list[str]:
    return [
        "unsaved" if one.get("unsaved") else "stop" if one.get("stop") else one["outcome"]
        for one in results
    ]
