"""Decides when a job starts, when its handler is told to stop, and when its slot is free."""

import math
import random
import threading
import time
import uuid
from collections.abc import Callable
from typing import Protocol

from .._calls.channel import Channel
from .._calls.hold import Hold, set_hold
from .._errors import TsqError
from .._http.node import Node
from .._http.waiting import Waiter, run
from .._models import format_duration
from .._runtime import PerProcess, log, start_thread
from .backup import Backup
from .handlers import Handlers
from .lease import FINISH, GIVE_BACK, HOLD, INTERRUPTED, TOO_LONG, Lease, Response
from .leases import Leases
from .progress import ProgressSender

_LINGER = 0.005
"""How long the next request waits for the handlers of a batch, to finish their messages with it."""
_RENEWAL_INTERVAL = 0.5
"""The reply to a renewal tells of a cancellation, which a handler must learn within a second."""
_MAX_CARRIED_RESULT = 128
"""A longer result does not go with the next `/receive`, whose size would then have no limit."""
_GRACE = 1.0
"""How long a handler that was told to stop has to clean up, before it is abandoned."""
_REPORT_TIMEOUT = 5.0
"""How long the report of a failure may take. Log handlers and receivers may use the network."""
_MAX_ABANDONED = 100
_MAX_UNCONFIRMED = 1000
"""How many responses may wait for a sync without taking a slot, or as many as there are slots."""

# A suspect is a job that may have crashed its workers. With one at a time in a process, nsqd can
# tell it from the jobs that only ran beside it.
_suspect_lock = PerProcess(lambda: threading.Lock())


class Runner(Protocol):
    """Runs handlers. For each lease it calls `Worker.begin`, and after that `Worker.handled`."""

    can_kill: bool
    """Whether `abandon` ends the handler, and `Worker.handled` follows soon."""

    def start(self, leases: list[Lease]) -> None: ...

    def abandon(self, lease: Lease) -> None:
        """Make room for another job, although this one has not ended."""

    def close(self) -> None: ...


class Worker:
    """The slots of a worker. Any thread may call it.

    A job takes a slot from its arrival until its handler has ended or is abandoned. Its response
    is sent beside the next `/receive`, so that no slot is idle while nsqd syncs or replicates it.

    If nsqd confirms at once, the job keeps its slot until then instead. Jobs that succeed between
    two `/receive` requests are then finished by the second, which saves a request for each batch.
    """

    runner: Runner

    def __init__(
        self,
        channel: Channel,
        handlers: Handlers,
        concurrency: int,
        shutdown_timeout: float,
        should_stop: Callable[[], bool],
    ) -> None:
        self.id = uuid.uuid4().hex
        self.backup = Backup(channel.transport, self.id)
        self._channel = channel
        self._transport = channel.transport
        self._topic = channel.topic
        self._handlers = handlers
        self._concurrency = concurrency
        self._shutdown_timeout = shutdown_timeout
        self._should_stop = should_stop
        self._changed = threading.Condition()
        self.leases = Leases(
            self._transport,
            self._topic,
            self.id,
            self._changed,
            self._on_lost,
            self._on_cancelled,
            concurrency,
        )
        self._progress = ProgressSender(self.leases.send_progress)
        self._running: set[Lease] = set()  # Those that the runner has, unless they are abandoned.
        self._unstarted: set[Lease] = set()  # Those that the runner has yet to look at.
        self._abandoned: set[Lease] = set()
        self._batch: set[Lease] = set()  # The last batch's leases whose handlers are running.
        self._finished: list[Lease] = []  # The leases that the next request will finish.
        self._next_node: Node | None = None  # None unless that request is about to be sent.
        self._suspect: Lease | None = None
        self._reports: list[threading.Thread] = []
        self._holds = 0  # Those on their way to nsqd. The worker asks for no job meanwhile.
        self._renew_at = 0.0
        self._deadline = math.inf
        self._has_passed_on = False
        self.is_paused = False
        self.is_in_background = False
        """Whether its caller waits only for the first request, and would miss a later error."""
        self.has_answer: bool | None = None
        """Whether the latest `/receive` has succeeded. None until the first has ended."""
        self._probe_at = 0.0

    @property
    def is_connected(self) -> bool:
        """A worker without a free slot learns of a failure from its renewals."""
        is_reachable = any(node.is_healthy for node in self._transport.nodes)
        return bool(self.has_answer) and is_reachable and not self.is_stopping

    def set_paused(self, is_paused: bool) -> None:
        with self._changed:
            self.is_paused = is_paused
            self._changed.notify_all()

    def set_concurrency(self, concurrency: int) -> None:
        with self._changed:
            self._concurrency = concurrency
            self._changed.notify_all()

    @property
    def is_stopping(self) -> bool:
        return self.leases.is_stopping or self._should_stop()

    def wait_for_slots(self) -> tuple[int, list[Lease]]:
        """Return how many jobs to ask for, which is 0 at a shutdown, and the leases to finish."""
        with self._changed:
            self._changed.wait_for(lambda: not self._batch, _LINGER)
            self._batch.clear()
            # Even a paused worker declares its channel, with a request whose jobs it gives back.
            while not self.is_stopping and self._free_slots() <= 0:
                self._send_finished()
                self._changed.wait()
            self._next_node = None
            if self.is_stopping:
                self._send_finished()
                return 0, []
            finished, self._finished = self._finished, []
            return self._free_slots(), finished

    def _free_slots(self) -> int:
        if self._unstarted or self._holds or (self.is_paused and self.has_answer):
            return 0
        if len(self._abandoned) >= max(_MAX_ABANDONED, self._concurrency):
            return 0
        responding = len(self.leases.unconfirmed) - len(self.leases.unsaved)
        if not self._channel.confirms_at_once:
            responding -= max(_MAX_UNCONFIRMED, self._concurrency)
        return self._concurrency - len(self._running) - max(responding, 0)

    def _send_finished(self) -> None:
        for lease in self._finished:
            self.leases.respond(lease, FINISH)
        self._finished.clear()

    def settle(self, finished: list[Lease], is_applied: bool) -> None:
        """Take the result of the request that had the leases from `wait_for_slots`."""
        with self._changed:
            if is_applied:
                self.leases.held.difference_update(finished)
            else:
                self.leases.repeat_finishes(finished)

    def repeat_unsaved(self, finished: list[Lease]) -> None:
        """Take the leases that this request has finished, but that nsqd could not save."""
        with self._changed:
            self.leases.repeat_finishes([one for one in finished if self.leases.keep_unsaved(one)])

    def dispatch(self, leases: list[Lease], is_late: bool, next_node: Node) -> None:
        """Start jobs. If their response `is_late`, their leases may have ended already."""
        with self._changed:
            self.leases.held.update(leases)
        self.backup.add(leases)
        leases = [lease for lease in leases if self._admit(lease)]
        # A renewal also tells nsqd that a suspect starts, so that a crash counts against it.
        to_confirm = [lease for lease in leases if is_late or lease is self._suspect]
        unconfirmed = set(to_confirm) - self.leases.renew(to_confirm) if to_confirm else set()
        with self._changed:
            gives_back = self.is_stopping or self.is_paused
            for lease in leases:
                if gives_back or lease in unconfirmed or lease not in self.leases.held:
                    self.leases.respond(lease, GIVE_BACK if gives_back else _postponed(1))
                    self._release(lease)
                else:
                    self._batch.add(lease)
            self._running |= self._batch
            self._unstarted |= self._batch
            self._next_node = next_node
            starting = [lease for lease in leases if lease in self._batch]
        if starting:
            self.runner.start(starting)

    def _admit(self, lease: Lease) -> bool:
        if not lease.received.get("suspect"):
            return True
        with self._changed:
            if _suspect_lock.get().acquire(blocking=False):
                self._suspect = lease
                return True
            self.leases.respond(lease, _postponed(random.uniform(0.5, 3)))
            return False

    def begin(self, lease: Lease) -> bool:
        """Whether the runner is still to call the handler."""
        with self._changed:
            self._unstarted.discard(lease)
            if not self._unstarted and not self._batch:
                self._changed.notify_all()
            return lease in self._running

    def handled(self, lease: Lease, response: Response) -> None:
        """Take the outcome of a handler."""
        with self._changed:
            lease.on_notice = None
            if response != TOO_LONG and lease in self._running:
                self._report_overrun(lease)  # The handler has ended without learning of it.
            if lease.run.overrun is not None:
                response = TOO_LONG
            if response[0] == FINISH[0] and response[1]:
                lease.result, response = response[1], FINISH
                if "result_error" in lease.result:
                    self.leases.report_bad_result(lease, lease.result["result_error"])
            if HOLD in response[1]:
                self._holds += 1
                start_thread("hold", self._hold, response[1].pop(HOLD))
            self._abandoned.discard(lease)
            self._release(lease)
            is_open = lease.response is None and lease in self.leases.held
            goes_along = self._channel.confirms_at_once and lease.node is self._next_node
            is_small = lease.result_size <= _MAX_CARRIED_RESULT
            if is_open and response == FINISH and goes_along and is_small:
                self._finished.append(lease)
                return
            self.leases.respond(lease, response)
            if response[1].get("reason") == "unhandled" and not self._has_passed_on:
                self._has_passed_on = True
                reason = response[1]["error"]
                outcome = "so it passes such jobs on to other workers"
                if "name" not in lease.received["headers"]:
                    outcome += "; give add() or Schedule() a name= that is a key of its handlers"
                log.warning("%s: %s, %s", self._topic, reason, outcome)

    def _hold(self, seconds: float) -> None:
        """It waits only briefly for a stopped node, whose jobs will ask for a hold themselves."""
        try:
            waiter = Waiter(call_timeout=self._transport.request_timeout)
            run(set_hold(self._channel, waiter, Hold.lasting(seconds)))
        except TsqError as error:
            log.error("%s: cannot hold the queue: %s", self._topic, str(error))
        finally:
            with self._changed:
                self._holds -= 1
                self._changed.notify_all()

    def report(self, lease: Lease, error: Exception) -> None:
        """Report a failure for a handler that cannot. That runs the application's code."""
        with self._changed:
            self._reports = [thread for thread in self._reports if thread.is_alive()]
            arguments = lease.received, lease.run, error
            self._reports.append(start_thread("report", self._handlers.report, *arguments))

    def _report_overrun(self, lease: Lease) -> None:
        if lease.run.overrun is not None:
            self.report(lease, lease.run.overrun)

    def _release(self, lease: Lease) -> None:
        self._running.discard(lease)
        self._batch.discard(lease)
        if lease is self._suspect:
            self._suspect = None
            _suspect_lock.get().release()
        if not self._batch:
            self._changed.notify_all()

    def tick(self) -> None:
        """Do whatever has become due."""
        with self._changed:
            now = time.monotonic()
            if self.is_stopping and not self.leases.is_stopping:
                self._begin_shutdown(now)
            for lease in list(self._running):
                self._check(lease, now)
            self._progress.send_due(self._running, now)
            if self.is_paused and now >= self._probe_at:  # It would send nothing else.
                self._probe_at = now + self._transport.interval
                for node in self._transport.nodes:
                    start_thread("probe", self._transport.probe, node)
            if now >= self._renew_at:
                interval = min(self._transport.interval, _RENEWAL_INTERVAL)
                self._renew_at = now + interval
                self.leases.renew_older_than(now - interval / 2)
                self.backup.replace(self.leases.held, self.leases.is_stopping)

    def has_ended(self, is_receiving: bool) -> bool:
        with self._changed:
            if not (is_receiving or self._running or self.leases.unconfirmed or self._holds):
                return True
            end = self._deadline + _GRACE + self._transport.request_timeout
            return not self._running and time.monotonic() > end

    def close(self) -> None:
        with self._changed:
            self.leases.is_closed = self.leases.is_stopping = True
            for lease in self.leases.unconfirmed:
                self.leases.warn_unconfirmed(lease, "the worker has stopped without a confirmation")
            for lease in list(self._running):
                self._release(lease)
            self._changed.notify_all()
        self.runner.close()
        self.backup.close()
        end = time.monotonic() + _REPORT_TIMEOUT
        for thread in self._reports:
            thread.join(end - time.monotonic())

    def _begin_shutdown(self, now: float) -> None:
        self.leases.is_stopping = True
        self._deadline = now + self._shutdown_timeout
        self._next_node = None
        self._send_finished()
        # This tells nsqd that a SIGKILL from now on is not the fault of these jobs.
        self.leases.renew_older_than(now)
        for lease in self._running:
            lease.run.is_stopping = True
            lease.notify()
        self._changed.notify_all()

    def _check(self, lease: Lease, now: float) -> None:
        if lease in self._unstarted and now - lease.received_at >= self._transport.lease:
            self._tell(lease, "it cannot start, because other handlers block the worker")
        elif now >= lease.abandon_at + (_REPORT_TIMEOUT if lease.run.is_reporting else 0):
            self._abandon(lease)
        elif now >= lease.received_at + self.leases.limit_of(lease):
            self._end_at_limit(lease, now)
        elif now >= self._deadline:
            self._tell(lease, "the worker has reached its shutdown_timeout", now)
        elif self.leases.is_in_doubt(lease, now):
            self._tell(lease, "nsqd has not confirmed its renewals")
        if now >= lease.abandon_at - _GRACE and not lease.run.must_end:
            lease.run.must_end = True
            lease.notify()
            if not lease.run.has_seen_loss:  # Otherwise its queries are those of its cleanup.
                _cancel_queries(lease)

    def _end_at_limit(self, lease: Lease, now: float) -> None:
        """The response waits for the handler's cleanup, since it lets the next run begin."""
        if lease.run.overrun is None and lease not in self._unstarted:
            lease.run.reach_limit(self.leases.limit_of(lease))
        self._tell(lease, "it has reached max_run_time", now)

    def _on_lost(self, lease: Lease) -> None:
        if lease not in self._running:
            return
        now, limit = time.monotonic(), self.leases.limit_of(lease)
        if now >= lease.requested_at + limit:
            self._end_at_limit(lease, now)  # nsqd has begun to count a little earlier.
        elif limit < math.inf:
            self._tell(lease, "it has expired, or its message is gone")
        else:
            self._tell(lease, "it has expired or reached max_run_time, or its message is gone", now)

    def _on_cancelled(self, lease: Lease) -> None:
        """The lease is renewed until the handler has ended, so no job of its key runs beside it."""
        if lease in self._running and not lease.run.is_cancelled:
            lease.run.is_cancelled = True
            log.info("%s: %s is cancelled", self._topic, lease.label)
            self._tell(lease, "", time.monotonic() if self.runner.can_kill else math.inf)

    def _tell(self, lease: Lease, reason: str, wait_until: float = math.inf) -> None:
        """Tell a handler to stop. nsqd may still honour its token, as after a restart."""
        lease.abandon_at = min(lease.abandon_at, wait_until + _GRACE)
        if lease.run.is_lost:
            return
        if lease.run.overrun is None and not lease.run.is_cancelled:  # Those are reported apart.
            log.warning("%s: lease lost for %s: %s", self._topic, lease.label, reason)
        lease.run.is_lost = True
        lease.notify()
        if lease in self._unstarted:
            self.leases.respond(lease, GIVE_BACK)
            self._release(lease)

    def _abandon(self, lease: Lease) -> None:
        if lease.run.is_cancelled and lease.run.overrun is None and self.runner.can_kill:
            self.runner.abandon(lease)  # The response follows when its process is gone.
            return
        log.warning(
            "%s: the handler of %s has not stopped, and is abandoned", self._topic, lease.label
        )
        lease.run.is_abandoned = True
        _cancel_queries(lease)
        self._report_overrun(lease)
        self.runner.abandon(lease)
        self._abandoned.add(lease)
        self.leases.respond(lease, INTERRUPTED if lease.run.overrun is None else TOO_LONG)
        self._release(lease)
        if (count := len(self._abandoned)) == max(_MAX_ABANDONED, self._concurrency):
            advice = "the worker takes no jobs until one ends; see processes=True"
            log.error("%s: %d abandoned handlers still run, so %s", self._topic, count, advice)


def _cancel_queries(lease: Lease) -> None:
    if (cancel := lease.run.cancel_queries) is not None:
        cancel()


def _postponed(seconds: float) -> Response:
    return "/postpone", {"delay": format_duration(seconds)}
