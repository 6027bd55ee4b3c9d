"""OpenTelemetry spans, by the conventions for messaging. It needs `opentelemetry-api`.

client = Client(url, tracing=tsq.otel.tracing())
"""

from collections.abc import Callable, Generator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any

from opentelemetry import context, propagate, trace
from opentelemetry.context import Context
from opentelemetry.trace import Link, Span, SpanKind, StatusCode, TracerProvider

from ._errors import Postpone, Reject, TsqError
from ._models import Delivery
from ._runtime import PerProcess, log
from ._tracing import Tracing
from ._worker.handlers import unwrap

__all__ = ["tracing"]


_MAX_CONTEXT_CHARACTERS = 2048
"""Headers travel in the URL, which nginx limits to 8 KiB by default."""


def tracing(*, parent: bool = False, tracer_provider: TracerProvider | None = None) -> Tracing:
    """Create the value of the option `tracing` of a queue or a client.

    Args:
        parent: Make a handler's span a child of its message's `send` span. By default it starts a
            new trace that links to that span. The span of a batch always uses links.
        tracer_provider: The global one by default.
    """
    if not isinstance(parent, bool):
        raise TypeError(f"parent must be True or False, not {parent!r}")
    if not isinstance(tracer_provider, TracerProvider | None):
        raise TypeError(f"tracer_provider must be a TracerProvider, not {tracer_provider!r}")
    return _Spans(parent, tracer_provider)


class _Spans(Tracing):
    def __init__(self, is_child: bool, provider: TracerProvider | None) -> None:
        self._is_child = is_child
        self._tracer = PerProcess(partial(trace.get_tracer, "tsq", tracer_provider=provider))

    @contextmanager
    def send(
        self, topic: str, headers: Sequence[dict[str, str]], is_batch: bool
    ) -> Generator[None]:
        attributes = _attributes_of("send", topic, len(headers), is_batch)
        with self._span(f"send {topic}", None, SpanKind.PRODUCER, attributes, []) as span:
            carried: dict[str, str] = {}
            _safely(lambda: propagate.inject(carried, trace.set_span_in_context(span)))
            if _is_too_long(carried):
                carried.pop("baggage", None)
            for one in [] if _is_too_long(carried) else headers:
                one.update(carried)
            yield

    @contextmanager
    def process(
        self, topic: str, channel: str, deliveries: Sequence[Delivery], is_batch: bool
    ) -> Generator[None]:
        attributes = _attributes_of("process", topic, len(deliveries), is_batch)
        attributes["messaging.consumer.group.name"] = channel
        # The span that was active when the consumer started is no parent: its trace never ends.
        parent = ambient = trace.set_span_in_context(trace.INVALID_SPAN)
        links = []
        for delivery in deliveries:
            id = {"messaging.message.id": delivery._notices.message_id}
            texts = {name: one for name, one in delivery.headers.items() if isinstance(one, str)}
            sent = _safely(partial(propagate.extract, texts, ambient)) or ambient
            if (origin := trace.get_current_span(sent).get_span_context()).is_valid:
                links.append(Link(origin, id))
            if not is_batch:
                attributes |= id
                parent = sent
        if not self._is_child:
            parent = trace.set_span_in_context(trace.INVALID_SPAN, parent)
        with self._span(f"process {topic}", parent, SpanKind.CONSUMER, attributes, links) as span:
            # It is never detached, because a handler may end in a copy of the context it began in.
            context.attach(trace.set_span_in_context(span, parent))
            yield

    @contextmanager
    def _span(
        self,
        name: str,
        parent: Context | None,
        kind: SpanKind,
        attributes: dict[str, Any],
        links: list[Link],
    ) -> Generator[Span]:
        start = partial(self._tracer.get().start_span, name, parent, kind, attributes, links)
        span = _safely(start) or trace.INVALID_SPAN
        try:
            yield span
        except BaseException as error:
            _safely(partial(_record, span, unwrap(error)))
            raise
        finally:
            _safely(span.end)


def _attributes_of(operation: str, topic: str, count: int, is_batch: bool) -> dict[str, Any]:
    return {
        "messaging.system": "nsq",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": topic,
        **({"messaging.batch.message_count": count} if is_batch else {}),
    }


def _is_too_long(carried: dict[str, str]) -> bool:
    return sum(map(len, carried.values())) > _MAX_CONTEXT_CHARACTERS


def _record(span: Span, error: BaseException) -> None:
    if isinstance(error, Postpone):
        return
    kind = error.code if isinstance(error, TsqError) else type(error).__name__
    span.set_attribute("error.type", "dead_letter" if isinstance(error, Reject) else kind)
    span.record_exception(error)
    span.set_status(StatusCode.ERROR, str(error))


def _safely[T](call: Callable[[], T]) -> T | None:
    """A failure of a propagator, sampler or span processor must not fail a publish or a handler."""
    try:
        return call()
    except Exception:
        log.exception("tracing has failed")
        return None
