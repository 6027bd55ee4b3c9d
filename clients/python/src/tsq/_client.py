"""Publishing to and consuming any topic."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from typing import cast

from ._arguments.assignments import check_fields, watch_assignments
from ._arguments.calls import explained
from ._arguments.durations import seconds_until
from ._arguments.foreign import CLIENT_ATTRIBUTES
from ._arguments.values import check_name, check_text, check_unicode, describe
from ._calls import double
from ._calls.channel import Channel
from ._calls.data import check_encoder, encode_data
from ._calls.declaration import format_settings
from ._calls.outbox import DEFAULT_TABLE, Outbox, check_topic_name
from ._calls.outgoing import Outgoing, outgoing_event
from ._calls.publish_order import PublishOrder
from ._calls.publishing import Event, Publisher
from ._calls.sizes import SizeLimit
from ._calls.taken_ids import exceptions_in, results_of
from ._calls.topic import ClientChannel, DeclaredTopic
from ._consumer import Consumer, Consumption, EventHandler
from ._errors import TsqError
from ._http.address import DEFAULT_URL
from ._http.closing import AsyncClosing, Closing
from ._http.node import Tls
from ._http.transport import DEFAULT_LEASE, Transport, enqueue_timeout_of
from ._http.waiting import AsyncWaiter, Waiter, check_blocking_worker, run_blocking
from ._models import Added, Duration, Encoder, Message, NewJob, NewMessage, Settings, new_added
from ._tracing import Tracing, check_tracing, send_span
from ._typed import is_model, with_models
from ._worker.handlers import Around
from ._worker.signals import Stop


@watch_assignments
@explained(CLIENT_ATTRIBUTES)
class _BaseClient:
    def __init__(
        self,
        url: str | Sequence[str] = DEFAULT_URL,
        *,
        secret: str | None = None,
        tls: Tls | None = None,
        lease: Duration = DEFAULT_LEASE,
        timeout: Duration | None = None,
        encoder: Encoder | None = None,
        outbox_table: str = DEFAULT_TABLE,
        tracing: Tracing | None = None,
    ) -> None:
        """Create a client. It connects at its first call, and need not be closed.

        Args:
            url: The HTTP address of an nsqd or a load balancer, or a list of them.
            secret: The login, as `name:password`, or the secret for an auth server.
            tls: The path of a CA certificate to trust, or an `ssl.SSLContext`.
            lease: How long a message stays with a worker that has died or is cut off. It does
                not limit a handler's time. All timeouts are derived from it.
            timeout: How long a call is repeated while nsqd is unavailable; two leases by default.
            encoder: A subclass of `json.JSONEncoder`, such as `DjangoJSONEncoder`.
            outbox_table: The table of `tsq outbox create`, for a publish in a transaction.
            tracing: `tsq.otel.tracing()` gives each publish and each handler a span.
        """
        check_encoder(encoder)
        check_tracing(tracing)
        Outbox("", outbox_table)  # Checks the name.
        self._transport = Transport(url, secret, tls, lease, timeout)
        self._declared: dict[str, DeclaredTopic] = {}
        self._publisher = Publisher(self._transport, self._declared)
        self._order = PublishOrder(self._publisher)
        self._outbox_table = outbox_table
        self._size_limit = SizeLimit(self._transport)
        self._tracing = tracing
        self._encoder = encoder

    async def _publish(
        self, waiter: Waiter, topic: str, messages: Iterable[object], transaction: object
    ) -> list[Added]:
        check_name(topic, "topic", "orders")
        if _is_one_body(messages) or not isinstance(messages, Iterable):
            rule = "messages must be a list such as [body, NewMessage(body, key=…)]"
            raise TypeError(f"{rule}, not {describe(messages)}")
        checked = [self._outgoing(one) for one in messages]
        with send_span(self._tracing, topic, [one.headers for one in checked]):
            if (server := double.active()) is not None:
                return server._publish(topic, checked, transaction)
            if transaction is None:
                return await self._send(waiter, topic, [Event(one) for one in checked])
            check_topic_name(topic)
            await self._size_limit.check(waiter, checked)
            await Outbox(topic, self._outbox_table).publish(waiter, transaction, checked)
        return [new_added(one.id, "outbox") for one in checked]

    def _outgoing(self, message: object) -> Outgoing:
        if isinstance(message, NewJob):
            raise TypeError("each of messages must be a body or a tsq.NewMessage, not a NewJob")
        name = "body"
        if not isinstance(message, NewMessage):
            message, name = NewMessage(message), "each body in messages"
        check_fields(message)
        given = NewJob(
            None,
            id=message.id,
            key=message.key,
            delay=message.delay,
            priority=message.priority,
            headers=message.headers,
            skip_if_taken=message.skip_if_taken,
        )
        return outgoing_event(given, _encode(message.body, name, self._encoder))

    async def _send(self, waiter: Waiter, topic: str, events: list[Event]) -> list[Added]:
        keeps_order = events and isinstance(waiter, AsyncWaiter)
        try:
            await (self._order if keeps_order else self._publisher).send(waiter, topic, events)
        except TsqError as error:
            error.ids = [event.message.id for event in events]
            if stored := sum(event.status is not None for event in events):
                error.detail += f"; the first {stored} messages were stored"
                error.detail += exceptions_in([event.status for event in events])
            raise
        messages = [event.message for event in events]
        return results_of("message", messages, [event.status for event in events])

    def consumer(
        self,
        topic: str,
        channel: str,
        handler: EventHandler,
        *,
        concurrency: int = 1,
        start_from: str | datetime | None = None,
        shutdown_timeout: Duration | None = None,
        around: Around[Message] | None = None,
    ) -> Consumer:
        """Like `consume`, but in the background of a `with` or `async with` block.

        It handles no signals, so it suits a web server. The result tells whether it is connected,
        and can be paused.
        """
        source = self._channel(topic, channel, start_from)
        return Consumer(
            Consumption(source, self._tracing, handler, around, concurrency, shutdown_timeout)
        )

    def _channel(self, topic: str, name: str, start_from: str | datetime | None) -> ClientChannel:
        _check_names(topic, name)
        if isinstance(start_from, datetime):
            seconds_until(start_from, "start_from")  # Refuses one without a time zone.
            start_from = start_from.astimezone(UTC).isoformat(timespec="milliseconds")
        elif start_from is not None:
            check_text(start_from, "start_from", "2h")
        return ClientChannel(self._transport, topic, name, self._declared, start_from)

    async def _declare(self, waiter: Waiter, topic: str, name: str, given: Settings | None) -> None:
        _check_names(topic, name)
        settings = format_settings(given)
        if (server := double.active()) is not None:
            server._declare(topic, name, settings)
            return
        channel = Channel(self._transport, topic, name)
        declare = partial(channel.declare, declaration={"settings": settings})
        for scope in await self._transport.scopes(waiter):
            await self._transport.call(waiter, declare, scope)
        first = DeclaredTopic(self._transport, topic)
        first.remember(name, settings)  # Another thread must not see it without a channel.
        self._declared.setdefault(topic, first).remember(name, settings)


@explained()
class Client(_BaseClient, Closing):
    """Publishes to and consumes any topic. It may be shared by threads, and survives a fork."""

    def declare(self, topic: str, channel: str, settings: Settings | None = None) -> None:
        """Create a topic and a channel, with settings such as `{"max_attempts": 5}`.

        A channel gets only what is published after it exists, so call this before publishing.
        The client repeats its declarations if it finds the topic deleted.
        """
        run_blocking(self._declare(Waiter(), topic, channel, settings))

    def publish(
        self,
        topic: str,
        body: object,
        *,
        id: str | None = None,
        key: str | None = None,
        delay: Duration | datetime | None = None,
        priority: int = 0,
        headers: Mapping[str, str] | None = None,
        skip_if_taken: bool = False,
        transaction: object = None,
        enqueue_timeout: Duration | None = None,
    ) -> Added:
        """Publish bytes or a string as they are, or another value, such as a model, as JSON.

        The options and errors are those of `Queue.add`. Within the topic's `dedupe_for`, a repeat
        with the same id is stored once, and another message with that id raises `IdTakenError`.
        """
        message = NewMessage(
            body,
            id=id,
            key=key,
            delay=delay,
            priority=priority,
            headers=headers,
            skip_if_taken=skip_if_taken,
        )
        waiter = Waiter(call_timeout=enqueue_timeout_of(enqueue_timeout))
        return run_blocking(self._publish(waiter, topic, [message], transaction))[0]

    def publish_bulk(
        self,
        topic: str,
        messages: Iterable[object],
        *,
        transaction: object = None,
        enqueue_timeout: Duration | None = None,
    ) -> list[Added]:
        """Publish many messages in order, with one request for up to 1,000.

        Each is a body, or a `NewMessage` with options. A call that fails may have stored some
        messages. It is safe to publish all again with the error's `ids`.
        """
        waiter = Waiter(call_timeout=enqueue_timeout_of(enqueue_timeout))
        return run_blocking(self._publish(waiter, topic, messages, transaction))

    def consume(
        self,
        topic: str,
        channel: str,
        handler: EventHandler,
        *,
        concurrency: int = 1,
        start_from: str | datetime | None = None,
        stop: Stop | None = None,
        signals: bool = True,
        shutdown_timeout: Duration | None = None,
        around: Around[Message] | None = None,
        processes: bool = False,
        max_jobs_per_child: int | None = None,
    ) -> None:
        """Handle a channel's messages as `Queue.work` does jobs.

        It creates a missing channel. Unless the channel has other settings, a failed message is
        retried after 10 s to 1 h, and becomes a dead letter after 5 attempts. A new channel begins
        at `start_from`, such as `"beginning"` or `"2h"`. For batches, give a `Batch` as `handler`.
        """
        source = self._channel(topic, channel, start_from)
        limits = concurrency, shutdown_timeout, processes, max_jobs_per_child
        consumption = Consumption(source, self._tracing, handler, around, *limits)
        check_blocking_worker(consumption.handlers.are_coroutines and not processes)
        consumption.session.run(stop, signals)


@explained()
class AsyncClient(_BaseClient, AsyncClosing):
    """`Client` for asyncio. It is not bound to an event loop."""

    async def declare(self, topic: str, channel: str, settings: Settings | None = None) -> None:
        """Create a topic and a channel. See `Client.declare`."""
        await self._declare(AsyncWaiter(), topic, channel, settings)

    async def publish(
        self,
        topic: str,
        body: object,
        *,
        id: str | None = None,
        key: str | None = None,
        delay: Duration | datetime | None = None,
        priority: int = 0,
        headers: Mapping[str, str] | None = None,
        skip_if_taken: bool = False,
        transaction: object = None,
        enqueue_timeout: Duration | None = None,
    ) -> Added:
        """Publish a message. See `Client.publish`.

        The calls of one event loop to a topic keep their order, also under `asyncio.gather`.
        """
        message = NewMessage(
            body,
            id=id,
            key=key,
            delay=delay,
            priority=priority,
            headers=headers,
            skip_if_taken=skip_if_taken,
        )
        waiter = AsyncWaiter(call_timeout=enqueue_timeout_of(enqueue_timeout))
        return (await self._publish(waiter, topic, [message], transaction))[0]

    async def publish_bulk(
        self,
        topic: str,
        messages: Iterable[object],
        *,
        transaction: object = None,
        enqueue_timeout: Duration | None = None,
    ) -> list[Added]:
        """Publish many messages in order. See `Client.publish_bulk`."""
        waiter = AsyncWaiter(call_timeout=enqueue_timeout_of(enqueue_timeout))
        return await self._publish(waiter, topic, messages, transaction)

    async def consume(
        self,
        topic: str,
        channel: str,
        handler: EventHandler,
        *,
        concurrency: int = 1,
        start_from: str | datetime | None = None,
        stop: Stop | None = None,
        signals: bool = True,
        shutdown_timeout: Duration | None = None,
        around: Around[Message] | None = None,
    ) -> None:
        """Handle a channel's messages as `AsyncQueue.work` does jobs."""
        source = self._channel(topic, channel, start_from)
        limits = concurrency, shutdown_timeout
        consumption = Consumption(source, self._tracing, handler, around, *limits)
        await consumption.session.run_async(stop, signals)


def _check_names(topic: str, channel: str) -> None:
    check_name(topic, "topic", "orders")
    check_name(channel, "channel", "billing")


def _is_one_body(value: object) -> bool:
    """These can be iterated, but their characters, bytes or fields are no messages."""
    is_record = is_model(value) or (isinstance(value, tuple) and hasattr(value, "_fields"))
    return is_record or isinstance(value, str | bytes | bytearray | memoryview | Mapping)


def _encode(body: object, name: str, encoder: Encoder | None) -> bytes:
    if isinstance(body, bytes | bytearray | memoryview):
        return bytes(body)
    if isinstance(body, str):
        check_unicode(body, name)
        return body.encode()
    return encode_data(body, name, with_models(cast(Hashable, encoder))).encode()
