"""What the library needs of a tracer. Only `tsq.otel` imports OpenTelemetry."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import partial

from ._arguments.values import describe
from ._models import Delivery

Span = AbstractContextManager[object]
Process = Callable[[Sequence[Delivery], bool], Span]
"""`Tracing.process`, for one channel."""

_NO_SPAN = nullcontext()


class Tracing(ABC):
    """The value of the option `tracing`. Create it with `tsq.otel.tracing()`."""

    @abstractmethod
    def send(self, topic: str, headers: Sequence[dict[str, str]], is_batch: bool) -> Span:
        """A span around a publish. It adds its context to the headers of each message."""

    @abstractmethod
    def process(
        self, topic: str, channel: str, deliveries: Sequence[Delivery], is_batch: bool
    ) -> Span:
        """A span around a handler. Enter it in a context that ends with that handler."""


def check_tracing(tracing: object) -> None:
    if not isinstance(tracing, Tracing | None):
        rule = "tracing must be the result of tsq.otel.tracing()"
        raise TypeError(f"{rule}, not {describe(tracing)}")


def send_span(tracing: Tracing | None, topic: str, headers: Sequence[dict[str, str]]) -> Span:
    if tracing is None or not headers:
        return _NO_SPAN
    return tracing.send(topic, headers, len(headers) > 1)


def process_of(tracing: Tracing | None, topic: str, channel: str) -> Process | None:
    return None if tracing is None else partial(tracing.process, topic, channel)
