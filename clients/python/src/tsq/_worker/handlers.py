"""Calls an application's handler, and turns its outcome into a response to nsqd."""

import builtins
import inspect
import json
import sys
import traceback
from collections.abc import Awaitable, Callable, Mapping
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    AsyncExitStack,
    ExitStack,
)
from functools import partial
from types import AsyncGeneratorType, GeneratorType
from typing import Any, TypeVar

from .._errors import Postpone, Reject
from .._models import Delivery, Json, Notices, format_duration
from .._runtime import log
from .lease import FINISH, INTERRUPTED, Response, label_of

D = TypeVar("D", bound=Delivery)
Handler = Callable[[D], object] | Mapping[str, Callable[[D], object]]
Around = Callable[[D], AbstractContextManager[object] | AbstractAsyncContextManager[object]]
Remainder = Callable[[], Awaitable[None]]
"""The part of a run that needs an event loop."""


class Unhandled(LookupError):
    """A job has a name that this worker does not know. During a deploy, a newer one may."""

    def __init__(self, name: object) -> None:
        which = "without a name" if name is None else f"named {json.dumps(name)}"
        super().__init__(f"this worker has no handler for a job {which}")


class Handlers:
    def __init__(
        self, topic: str, read: Callable[[Json], D], handler: Handler[D], around: Around[D] | None
    ) -> None:
        by_name = dict(handler) if isinstance(handler, Mapping) else None
        functions: list[Any] = [handler] if by_name is None else list(by_name.values())
        if not functions or not all(map(_is_handler, functions)):
            raise TypeError("handler must be a function, a coroutine function, or a dict of them")
        if around is not None and not _is_handler(around):
            raise TypeError("around must return a context manager, as with @contextmanager")
        self.topic = topic
        self.are_coroutines = all(map(inspect.iscoroutinefunction, functions))
        self._coroutines = {id(one) for one in functions if inspect.iscoroutinefunction(one)}
        self._only = functions[0]
        self._by_name = by_name
        self._read = read
        self._around: Callable[[Any], Any] | None = around

    def start(self, received: Json, notices: Notices) -> Response | Remainder:
        """Run a job as far as that is possible without an event loop."""
        try:
            return self.call(received, notices) or self.outcome(received, notices, None)
        except BaseException as error:
            return self.outcome(received, notices, error)

    def call(self, received: Json, notices: Notices) -> Remainder | None:
        handler = self._only
        if self._by_name is not None:
            name = received["headers"].get("name")
            if not isinstance(name, str) or (handler := self._by_name.get(name)) is None:
                raise Unhandled(name)
        delivery = self._read(received)
        delivery._notices = notices
        if id(handler) in self._coroutines:
            return partial(self._call_coroutine, handler, delivery)
        with ExitStack() as stack:
            if self._around is not None:
                stack.enter_context(self._around(delivery))
            if (result := handler(delivery)) is None:
                return None
            refuse_generator(result)
            # A lambda or a decorator may hide a coroutine function.
            if inspect.isawaitable(result):
                return partial(_await_within, stack.pop_all(), result)
        return None

    async def _call_coroutine(self, handler: Callable[[D], Awaitable[object]], delivery: D) -> None:
        if self._around is None:
            await complete(handler(delivery))
            return
        async with AsyncExitStack() as stack:
            if isinstance(manager := self._around(delivery), AbstractAsyncContextManager):
                await stack.enter_async_context(manager)
            else:
                stack.enter_context(manager)
            await complete(handler(delivery))

    def outcome(self, received: Json, notices: Notices, error: BaseException | None) -> Response:
        """Call this in the job's context, so that an error tracker gets its user with the log."""
        if error is not None and isinstance(error := unwrap(error), Postpone):
            return "/postpone", {"delay": format_duration(error.seconds)}
        # A handler that was told to stop may have returned with its work half done.
        if notices.has_seen_loss:
            return INTERRUPTED
        if error is None:
            return FINISH
        if isinstance(error, Unhandled):
            return "/postpone", {"reason": "unhandled", "error": str(error)[:1024]}
        log.error("%s: %s has failed", self.topic, label_of(received), exc_info=error)
        return "/reject" if isinstance(error, Reject) else "/requeue", {
            "error": "".join(traceback.format_exception_only(error)).strip()[:1024],
            "stack": "".join(traceback.format_exception(error))[-4096:],
        }


async def _await_within(stack: ExitStack, pending: Awaitable[object]) -> None:
    with stack:
        await complete(pending)


def refuse_generator(result: object) -> None:
    if isinstance(result, (GeneratorType, AsyncGeneratorType)):
        raise TypeError("the handler has returned a generator, which nothing runs")


async def complete(pending: Awaitable[object]) -> object:
    """Await a handler, and also a coroutine that an asynchronous decorator has only returned."""
    result = await pending
    while inspect.iscoroutine(result):
        result = await result
    return result


def _is_handler(value: object) -> bool:
    is_generator = inspect.isgeneratorfunction(value) or inspect.isasyncgenfunction(value)
    return callable(value) and not is_generator


def unwrap(error: BaseException) -> BaseException:
    """Take a lone `Postpone` or `Reject` out of the group in which a `TaskGroup` raises it."""
    inner = error
    if sys.version_info >= (3, 11):
        while isinstance(inner, builtins.BaseExceptionGroup) and len(inner.exceptions) == 1:
            inner = inner.exceptions[0]
    return inner if isinstance(inner, Postpone | Reject) else error
