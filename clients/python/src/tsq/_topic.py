"""Remembers what a client has declared, so that it creates no deleted topic without that."""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TypeVar

from ._channel import Channel
from ._errors import RefusedError, UnavailableError
from ._models import Json
from ._transport import Node, Transport

T = TypeVar("T")


class DeclaredTopic:
    """Used only on the background thread."""

    def __init__(self, transport: Transport, name: str) -> None:
        self._transport = transport
        self._name = name
        self._settings: dict[str, Json] = {}
        self._is_missing = False

    @property
    def channels(self) -> str:
        """For nsqd to check. Another client may be halfway through declaring them again."""
        return ",".join(self._settings)

    def remember(self, channel: str, settings: Json) -> None:
        # The latest goes last, since the declaration of any channel can change the topic.
        self._settings[channel] = self._settings.pop(channel, {}) | settings

    async def while_declared(
        self, send: Callable[[Node, float], Awaitable[T]], node: Node, timeout: float
    ) -> T:
        was_missing = self._is_missing
        if was_missing:
            for name, settings in list(self._settings.items()):
                channel = Channel(self._transport, self._name, name)
                await channel.declare(node, timeout, {"settings": settings})
            self._is_missing = False
        try:
            return await send(node, timeout)
        except RefusedError as error:
            if error.code not in ("TOPIC_NOT_FOUND", "CHANNEL_NOT_FOUND"):
                raise
            self._is_missing = True
            if was_missing:  # A node behind a load balancer has yet to learn of the topic.
                raise UnavailableError(error.code, error.detail) from error
        return await self.while_declared(send, node, timeout)


class ClientChannel(Channel):
    """A channel whose topic its client may have declared."""

    def __init__(
        self, transport: Transport, topic: str, name: str, declared: dict[str, DeclaredTopic]
    ) -> None:
        super().__init__(transport, topic, name)
        self._declared = declared

    async def receive(self, node: Node, timeout: float, fields: Json) -> Json:
        if (topic := self._declared.get(self.names["topic"])) is None:
            return await super().receive(node, timeout, fields)
        send = partial(super().receive, fields=fields | {"existing": topic.channels})
        return await topic.while_declared(send, node, timeout)
