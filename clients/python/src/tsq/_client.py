"""Publishing to and consuming any topic."""

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from functools import partial

from ._background import run, run_async
from ._channel import Channel, publish_query
from ._handlers import Handlers
from ._models import Duration, Message, Settings, encode_json, read_message
from ._signals import Stop
from ._topic import ClientChannel, DeclaredTopic
from ._transport import DEFAULT_LEASE, DEFAULT_URL, Node, Tls, Transport


class _BaseClient:
    def __init__(
        self,
        url: str | Sequence[str] = DEFAULT_URL,
        *,
        secret: str | None = None,
        tls: Tls | None = None,
        lease: Duration = DEFAULT_LEASE,
        timeout: Duration | None = None,
    ) -> None:
        """Create a client. It connects at its first call, and need not be closed.

        Args:
            url: The HTTP address of an nsqd or a load balancer, or a list of them.
            secret: The login, as `name:password`, or the secret for an auth server.
            tls: The path of a CA certificate to trust, or an `ssl.SSLContext`.
            lease: How long a message stays with a worker that has died or is cut off. It does
                not limit a handler's time. All timeouts are derived from it.
            timeout: How long a call is repeated while nsqd is unavailable; two leases by default.
        """
        self._transport = Transport(url, secret, tls, lease, timeout)
        self._declared: dict[str, DeclaredTopic] = {}

    async def _publish(self, query: dict[str, str], body: bytes) -> None:
        if topic := self._declared.get(query["topic"]):
            query = query | {"existing": topic.channels}

        async def send(node: Node, timeout: float) -> bytes:
            return await node.send("POST", "/pub", timeout, query, body)

        await self._transport.call(partial(topic.while_declared, send) if topic else send)

    async def _declare(self, topic: str, name: str, settings: Settings | None) -> None:
        channel = Channel(self._transport, topic, name)
        declare = partial(channel.declare, declaration={"settings": dict(settings or {})})
        for scope in await channel.scopes():
            await self._transport.call(declare, scope)
        declared = self._declared.setdefault(topic, DeclaredTopic(self._transport, topic))
        declared.remember(name, dict(settings or {}))


class Client(_BaseClient):
    """Publishes to and consumes any topic. It may be shared by threads, and survives a fork."""

    def declare(self, topic: str, channel: str, settings: Settings | None = None) -> None:
        """Create a topic and a channel, with settings such as `{"max_attempts": 5}`.

        A channel gets only what is published after it exists, so call this before publishing.
        The client repeats its declarations if it finds the topic deleted.
        """
        run(self._declare(topic, channel, settings))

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
    ) -> None:
        """Publish bytes or a string as they are, or any other value as JSON.

        The options and errors are those of `Queue.add`. A repeated request is stored once only if
        the topic has `dedupe_by=id`.
        """
        query = publish_query(topic, id, key, delay, priority, headers)
        run(self._publish(query, _encode(body)))

    def consume(
        self,
        topic: str,
        channel: str,
        handler: Callable[[Message], object],
        *,
        concurrency: int = 1,
        stop: Stop | None = None,
    ) -> None:
        """Handle a channel's messages as `Queue.work` does jobs. Creates a missing channel."""
        source = ClientChannel(self._transport, topic, channel, self._declared)
        Handlers(source, read_message, handler, concurrency).run(stop)


class AsyncClient(_BaseClient):
    """`Client` for asyncio. It is not bound to an event loop."""

    async def declare(self, topic: str, channel: str, settings: Settings | None = None) -> None:
        """Create a topic and a channel. See `Client.declare`."""
        await run_async(self._declare(topic, channel, settings))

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
    ) -> None:
        """Publish a message. See `Client.publish`."""
        query = publish_query(topic, id, key, delay, priority, headers)
        await run_async(self._publish(query, _encode(body)))

    async def consume(
        self,
        topic: str,
        channel: str,
        handler: Callable[[Message], object],
        *,
        concurrency: int = 1,
        stop: Stop | None = None,
    ) -> None:
        """Handle a channel's messages as `AsyncQueue.work` does jobs."""
        source = ClientChannel(self._transport, topic, channel, self._declared)
        await Handlers(source, read_message, handler, concurrency).run_async(stop)


def _encode(body: object) -> bytes:
    if isinstance(body, bytes | bytearray | memoryview):
        return bytes(body)
    return body.encode() if isinstance(body, str) else encode_json(body)
