"""Calls an application's handler, and turns its outcome into a response to nsqd."""

import inspect
import json
import traceback
from collections.abc import Awaitable, Callable, Mapping
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    AsyncExitStack,
    ExitStack,
)
from contextvars import Context, copy_context
from functools import partial
from typing import Any

from .._errors import HoldQueue, Postpone, Reject
from .._models import Delivery, Encoder, Job, Json, Notices, format_duration
from .._reports import shortened
from .._runtime import RunningJob, log, running_job
from .._tracing import Process
from .context import own_copy
from .lease import FINISH, HOLD, INTERRUPTED, TOO_LONG, Response, label_of
from .mistakes import check_handlers, warn_of_error
from .results import complete, has_pending_work, take_handler_result
from .run import Run

type Handler[D: Delivery] = Callable[[D], object] | Mapping[str, Callable[[D], object]]
type Around[D: Delivery] = Callable[
    [D], AbstractContextManager[object] | AbstractAsyncContextManager[object]
]
Remainder = Callable[[], Awaitable[None]]
"""The part of a run that needs an event loop."""
_SHORTEST_POSTPONEMENT = 0.001
"""To nsqd, a delay of 0 means that the job was given back before it had started."""
_HOLD_LEAD = 1.0
"""A job that holds its queue is due this long before the hold ends, so that it runs first."""
_SIGNALLED = (
    "%s: %s has failed after a stop signal to its own process, and uses no attempt;"
    " signal only the worker's main process, as systemd does with KillMode=mixed"
)


class Unhandled(LookupError):
    """A job has a name that this worker does not know. During a deploy, a newer one may."""

    def __init__(self, name: object) -> None:
        which = "without a name" if name is None else f"named {json.dumps(name, default=repr)}"
        super().__init__(f"this worker has no handler for a job {which}")


class Handlers:
    def __init__[D: Delivery](
        self,
        topic: str,
        read: Callable[[Json], D],
        handler: Handler[D],
        around: Around[D] | None,
        on_killed: Callable[[D, Exception], object] | None = None,
        encoder: Encoder | None = None,
        process: Process | None = None,
    ) -> None:
        """`on_killed` gets the failure of a run whose handler could not end, and so not report."""
        check_handlers(handler, around)
        by_name = dict(handler) if isinstance(handler, Mapping) else None
        functions: list[Any] = [handler] if by_name is None else list(by_name.values())
        self.topic = topic
        self.label = topic
        """For the log. With the id of a message, it must be enough to find its dead letter."""
        self.on_failure: Callable[[BaseException], object] | None = None
        """Gets each failure that is logged."""
        self._process = process
        self.are_coroutines = all(map(inspect.iscoroutinefunction, functions))
        self._coroutines = {id(one) for one in functions if inspect.iscoroutinefunction(one)}
        self._only = functions[0]
        self._by_name = by_name
        self._read = read
        self._encoder = encoder
        self._around: Callable[[Any], Any] | None = around
        self._on_killed: Callable[[Any, Exception], object] | None = on_killed
        self._context = copy_context()

    def new_context(self, shares_containers: bool = False) -> Context:
        """For one job on this thread: a copy of the variables as they were at the start."""
        return own_copy(self._context, shares_containers)

    def start(self, received: Json, run: Run) -> Response | Remainder:
        """Run a job as far as that is possible without an event loop."""
        run.enter_thread()
        try:
            return self.call(received, run) or self.outcome(received, run, None)
        except BaseException as error:
            return self.outcome(received, run, error)

    def call(self, received: Json, notices: Notices) -> Remainder | None:
        handler = self._only
        if self._by_name is not None:
            name = received["headers"].get("name")
            if not isinstance(name, str) or (handler := self._by_name.get(name)) is None:
                raise Unhandled(name)
        delivery = self._read(received)
        delivery._notices = notices
        notices.message_id = received["id"]
        notices.keeps_result = received.get("keeps_result", False) and isinstance(delivery, Job)
        notices.encoder, notices.is_last_attempt = self._encoder, _is_last_attempt(received)
        running_job.set(RunningJob(self.topic, delivery.id, delivery.headers, received.get("id")))
        if id(handler) in self._coroutines:
            call = self._call_coroutine if self._process is None else self._trace_coroutine
            return partial(call, handler, delivery)
        with ExitStack() as stack:
            if self._process is not None:
                stack.enter_context(self._process([delivery], False))
            if self._around is not None:
                stack.enter_context(self._around(delivery))
            # A lambda or a decorator may hide a coroutine function.
            if has_pending_work(result := handler(delivery)):
                return partial(_await_within, stack.pop_all(), result, notices)
            take_handler_result(result, notices)
        return None

    async def _trace_coroutine[D: Delivery](self, handler: Callable[[D], Any], delivery: D) -> None:
        assert self._process is not None
        with self._process([delivery], False):
            await self._call_coroutine(handler, delivery)

    async def _call_coroutine[D: Delivery](
        self, handler: Callable[[D], Awaitable[object]], delivery: D
    ) -> None:
        if self._around is None:
            take_handler_result(await complete(handler(delivery)), delivery._notices)
            return
        async with AsyncExitStack() as stack:
            if isinstance(manager := self._around(delivery), AbstractAsyncContextManager):
                await stack.enter_async_context(manager)
            else:
                stack.enter_context(manager)
            take_handler_result(await complete(handler(delivery)), delivery._notices)

    def outcome(self, received: Json, run: Run, error: BaseException | None) -> Response:
        """Call this in the job's context, so that an error tracker gets its user with the log."""
        if (overrun := run.begin_report(error)) is not None:
            if not run.is_abandoned:
                self._log_failure(received, run, overrun)
            return TOO_LONG
        if error is not None and isinstance(error := unwrap(error), Postpone):
            return _postponement(error)
        if error is None and not run.may_be_half_done:
            return FINISH if run.result is None else (FINISH[0], run.result)
        if error is None or run.has_seen_loss:
            return INTERRUPTED
        if isinstance(error, Unhandled):
            return "/postpone", {"reason": "unhandled", "error": str(error)[:1024]}
        if run.is_signalled:
            log.warning(_SIGNALLED, self.topic, label_of(received), exc_info=error)
            return INTERRUPTED
        self._log_failure(received, run, error)
        warn_of_error(error)
        return "/reject" if isinstance(error, Reject) else "/requeue", {
            "error": shortened("".join(traceback.format_exception_only(error)).strip()),
            "stack": "".join(traceback.format_exception(error))[-4096:],
        }

    def report(self, received: Json, run: Run, error: Exception) -> None:
        """Report a failure from another thread or process than the handler's."""
        context = own_copy(self._context if run.context is None else run.context)
        run.is_last_attempt = _is_last_attempt(received)  # A child has only told its own copy.
        context.run(self._log_failure, received, run, error)
        if self._on_killed is not None:
            try:
                delivery = self._read(received)
                delivery._notices = run
                context.run(self._on_killed, delivery, error)
            except Exception:
                log.exception("%s: cannot report %s", self.topic, label_of(received))

    def _log_failure(self, received: Json, run: Run, error: BaseException) -> None:
        future = "will be retried" if will_run_again(run, error) else "will not run again"
        log.error(
            "%s: %s has failed, and %s", self.label, label_of(received), future, exc_info=error
        )
        if self.on_failure is not None:
            self.on_failure(error)


def will_run_again(notices: Notices, error: BaseException) -> bool:
    """For a run that has failed."""
    return not (
        notices.is_cancelled or notices.is_last_attempt or isinstance(unwrap(error), Reject)
    )


def _is_last_attempt(received: Json) -> bool:
    own = str(received["headers"].get("##max_attempts", ""))
    limit = int(own) if own.isdecimal() and len(own) < 10 else received.get("max_attempts", 0)
    return bool(0 < limit <= received["attempts"])


def _postponement(error: Postpone) -> Response:
    delay = max(error.seconds, _SHORTEST_POSTPONEMENT)
    if not isinstance(error, HoldQueue):
        return "/postpone", {"delay": format_duration(delay)}
    lead = min(_HOLD_LEAD, delay / 2)
    return "/postpone", {"delay": format_duration(delay - lead), HOLD: error.seconds}


async def _await_within(stack: ExitStack, pending: object, notices: Notices) -> None:
    with stack:
        take_handler_result(await complete(pending), notices)


def unwrap(error: BaseException) -> BaseException:
    """Take a lone `Postpone` or `Reject` out of the group in which a `TaskGroup` raises it."""
    inner = error
    while isinstance(inner, BaseExceptionGroup) and len(inner.exceptions) == 1:
        inner = inner.exceptions[0]
    return inner if isinstance(inner, Postpone | Reject) else error
