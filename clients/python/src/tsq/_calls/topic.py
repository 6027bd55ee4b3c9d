"""Remembers what a client has declared, so that it creates no deleted topic without that."""

from functools import partial

from .._errors import RefusedError, UnavailableError
from .._http.node import Node
from .._http.shared_steps import share_step
from .._http.transport import Attempt, Transport
from .._http.waiting import Waiter
from .._models import Json
from .channel import Channel

_MISSING = ("TOPIC_NOT_FOUND", "CHANNEL_NOT_FOUND")


class DeclaredTopic:
    def __init__(self, transport: Transport, name: str) -> None:
        self._transport = transport
        self._name = name
        self._settings: dict[str, Json] = {}
        self._channels: dict[str, None] = {}
        self._is_missing = False
        self._restorations = 0

    @property
    def channels(self) -> str:
        """For nsqd to check. Another client may be halfway through declaring them again."""
        return ",".join(self._channels)

    def remember(self, channel: str, settings: Json) -> None:
        self._channels[channel] = None  # Unlike `_settings`, it never lacks one for a moment.
        # The latest goes last, since the declaration of any channel can change the topic.
        self._settings[channel] = self._settings.pop(channel, {}) | settings

    async def declare_again(self, node: Node, waiter: Waiter) -> None:
        for name, settings in list(self._settings.items()):
            channel = Channel(self._transport, self._name, name)
            await channel.declare(node, waiter, {"settings": settings})

    async def _restore(self, node: Node, waiter: Waiter) -> None:
        await self.declare_again(node, waiter)
        self._restorations += 1
        self._is_missing = False

    async def while_declared[T](self, send: Attempt[T], node: Node, waiter: Waiter) -> T:
        was_missing = self._is_missing
        if was_missing:
            await share_step((self, node), node.url, waiter, partial(self._restore, node, waiter))
        restorations = self._restorations
        try:
            return await send(node, waiter)
        except RefusedError as error:
            if error.code not in _MISSING:
                raise
            if restorations == self._restorations:  # Otherwise the refusal is out of date.
                self._is_missing = True
            if was_missing:  # A node behind a load balancer has yet to learn of the topic.
                raise UnavailableError(error.code, error.detail) from error
        return await self.while_declared(send, node, waiter)


class ClientChannel(Channel):
    """A consumed channel, which gets nsqd's defaults for events before its first message."""

    def __init__(
        self,
        transport: Transport,
        topic: str,
        name: str,
        declared: dict[str, DeclaredTopic],
        start: str | None = None,
    ) -> None:
        super().__init__(transport, topic, name)
        self._start = start
        self._declared = declared
        self._prepared: set[Node] = set()

    async def receive(self, node: Node, waiter: Waiter, fields: Json, worker: str) -> Json:
        topic = self._declared.get(self.topic)
        if node not in self._prepared:
            if self._start is not None:
                await self._create_at_start(node, waiter)
            if topic is not None:  # A deleted topic must not come back without its settings.
                await topic.declare_again(node, waiter)
            await self.declare(node, waiter, {}, events="true")
            self._prepared.add(node)
        existing = self.name if topic is None else f"{topic.channels},{self.name}"
        try:
            reply = await super().receive(node, waiter, fields | {"existing": existing}, worker)
        except RefusedError as error:
            if error.code not in _MISSING:
                raise
            # It was deleted, or a node behind a load balancer has yet to learn of it.
            self._prepared.clear()
            raise UnavailableError(error.code, error.detail) from error
        for received in reply["messages"]:
            received.update(self.names)
        return reply

    async def _create_at_start(self, node: Node, waiter: Waiter) -> None:
        """At each address, since a declaration would create the channel there without a past."""
        query = {**self.names, "from": f"{self._start}", "with": "declaration", "events": "true"}
        for one in [node] if self._prepared else self.transport.starting_at(node):
            try:
                await one.send("POST", "/channel/create", waiter, query, b"{}")
            except UnavailableError:
                if one is node:
                    raise
            except RefusedError as error:
                # A topic that does not exist has no past.
                if error.code not in ("TOPIC_NOT_FOUND", "CHANNEL_EXISTS"):
                    raise
