"""Publishing to and consuming any topic."""

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from functools import partial

from ._arguments.assignments import watch_assignments
from ._arguments.calls import explained
from ._arguments.foreign import CLIENT_ATTRIBUTES
from ._arguments.values import check_name, check_unicode
from ._calls import fake
from ._calls.channel import Channel
from ._calls.data import check_encoder, encode_data
from ._calls.declaration import format_settings
from ._calls.effects import TopicEffects
from ._calls.outgoing import outgoing_event
from ._calls.topic import ClientChannel, DeclaredTopic
from ._errors import TsqError
from ._http.address import DEFAULT_URL
from ._http.closing import AsyncClosing, Closing
from ._http.node import Node, Tls
from ._http.transport import DEFAULT_LEASE, Transport, enqueue_timeout_of
from ._http.waiting import AsyncWaiter, Waiter, check_blocking_worker, run_blocking
from ._models import Duration, Encoder, Message, NewJob, Settings, read_message
from ._worker.handlers import Around, Handlers
from ._worker.session import Session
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
        """
        check_encoder(encoder)
        self._transport = Transport(url, secret, tls, lease, timeout)
        self._declared: dict[str, DeclaredTopic] = {}
        self._effects = TopicEffects()
        self._encoder = encoder

    async def _publish(self, waiter: Waiter, name: str, given: NewJob) -> None:
        check_name(name, "topic", "orders")
        message = outgoing_event(given, _encode(given.data, self._encoder))
        if (server := fake.active()) is not None:
            server._topic(name).publish(message)
            return
        query = {"topic": name, "durable": "true", **message.query(message.headers)}
        if topic := self._declared.get(name):
            query["existing"] = topic.channels

        async def send(node: Node, waiter: Waiter) -> None:
            await node.send("POST", "/pub", waiter, query, message.body)
            await self._effects.check(node, waiter, name, message)

        try:
            await self._transport.call(
                waiter, partial(topic.while_declared, send) if topic else send
            )
        except TsqError as error:
            error.ids = [message.id]
            raise

    async def _declare(self, waiter: Waiter, topic: str, name: str, given: Settings | None) -> None:
        _check_names(topic, name)
        settings = format_settings(given)
        if (server := fake.active()) is not None:
            server._topic(topic).configure(settings)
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
        enqueue_timeout: Duration | None = None,
    ) -> None:
        """Publish bytes or a string as they are, or any other value as JSON.

        The options and errors are those of `Queue.add`. A message with the id of an earlier one
        is stored once within the topic's `dedupe_for`, and so is a request that is sent again.
        """
        given = NewJob(body, id=id, key=key, delay=delay, priority=priority, headers=headers)
        waiter = Waiter(call_timeout=enqueue_timeout_of(enqueue_timeout))
        run_blocking(self._publish(waiter, topic, given))

    def consume(
        self,
        topic: str,
        channel: str,
        handler: Callable[[Message], object],
        *,
        concurrency: int = 1,
        stop: Stop | None = None,
        signals: bool = True,
        shutdown_timeout: Duration | None = None,
        around: Around[Message] | None = None,
        processes: bool = False,
        max_jobs_per_child: int | None = None,
    ) -> None:
        """Handle a channel's messages as `Queue.work` does jobs.

        It creates a missing channel. Unless the channel has other settings, a failed message is
        retried after 10 s to 1 h, and becomes a dead letter after 5 attempts.
        """
        _check_names(topic, channel)
        source = ClientChannel(self._transport, topic, channel, self._declared)
        handlers = Handlers(topic, read_message, handler, around)
        check_blocking_worker(handlers.are_coroutines and not processes)
        Session(source, handlers, concurrency, shutdown_timeout, processes, max_jobs_per_child).run(
            stop, signals
        )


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
        enqueue_timeout: Duration | None = None,
    ) -> None:
        """Publish a message. See `Client.publish`."""
        given = NewJob(body, id=id, key=key, delay=delay, priority=priority, headers=headers)
        waiter = AsyncWaiter(call_timeout=enqueue_timeout_of(enqueue_timeout))
        await self._publish(waiter, topic, given)

    async def consume(
        self,
        topic: str,
        channel: str,
        handler: Callable[[Message], object],
        *,
        concurrency: int = 1,
        stop: Stop | None = None,
        signals: bool = True,
        shutdown_timeout: Duration | None = None,
        around: Around[Message] | None = None,
    ) -> None:
        """Handle a channel's messages as `AsyncQueue.work` does jobs."""
        _check_names(topic, channel)
        source = ClientChannel(self._transport, topic, channel, self._declared)
        handlers = Handlers(topic, read_message, handler, around)
        await Session(source, handlers, concurrency, shutdown_timeout).run_async(stop, signals)


def _check_names(topic: str, channel: str) -> None:
    check_name(topic, "topic", "orders")
    check_name(channel, "channel", "billing")


def _encode(body: object, encoder: Encoder | None) -> bytes:
    if isinstance(body, bytes | bytearray | memoryview):
        return bytes(body)
    if isinstance(body, str):
        check_unicode(body, "body")
        return body.encode()
    return encode_data(body, "body", encoder).encode()
