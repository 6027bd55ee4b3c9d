"""Remembers what a client has declared, so that it creates no deleted topic without that."""

from contextlib import suppress
from functools import partial
from typing import TypeVar

from .._errors import RefusedError, UnavailableError
from .._http.node import Node
from .._http.transport import Attempt, Transport
from .._http.waiting import Waiter, run
from .._models import Json
from .._runtime import start_thread
from .channel import Channel
from .effects import check_retry_delay

T = TypeVar("T")


class DeclaredTopic:
    def __init__(self, transport: Transport, name: str) -> None:
        self._transport = transport
        self._name = name
        self._settings: dict[str, Json] = {}
        self._channels: dict[str, None] = {}
        self._is_missing = False

    @property
    def channels(self) -> str:
        """For nsqd to check. Another client may be halfway through declaring them again."""
        return ",".join(self._channels)

    def remember(self, channel: str, settings: Json) -> None:
        self._channels[channel] = None  # Unlike `_settings`, it never lacks one for a moment.
        # The latest goes last, since the declaration of any channel can change the topic.
        self._settings[channel] = self._settings.pop(channel, {}) | settings

    async def while_declared(self, send: Attempt[T], node: Node, waiter: Waiter) -> T:
        was_missing = self._is_missing
        if was_missing:
            for name, settings in list(self._settings.items()):
                channel = Channel(self._transport, self._name, name)
                await channel.declare(node, waiter, {"settings": settings})
            self._is_missing = False
        try:
            return await send(node, waiter)
        except RefusedError as error:
            if error.code not in ("TOPIC_NOT_FOUND", "CHANNEL_NOT_FOUND"):
                raise
            self._is_missing = True
            if was_missing:  # A node behind a load balancer has yet to learn of the topic.
                raise UnavailableError(error.code, error.detail) from error
        return await self.while_declared(send, node, waiter)


class ClientChannel(Channel):
    """A channel whose topic its client may have declared."""

    def __init__(
        self, transport: Transport, topic: str, name: str, declared: dict[str, DeclaredTopic]
    ) -> None:
        super().__init__(transport, topic, name)
        self._declared = declared
        self._has_failed = False

    def note_failure(self, node: Node) -> None:
        """Unlike a queue, a channel has no delay before a retry by default."""
        if not self._has_failed:
            self._has_failed = True
            waiter = Waiter(self.transport.request_timeout)
            with suppress(RuntimeError):  # Python starts no threads while it exits.
                start_thread(
                    "settings", lambda: run(check_retry_delay(node, waiter, self.topic, self.name))
                )

    async def receive(self, node: Node, waiter: Waiter, fields: Json, worker: str) -> Json:
        if (topic := self._declared.get(self.topic)) is None:
            return await super().receive(node, waiter, fields, worker)
        send = partial(super().receive, fields=fields | {"existing": topic.channels}, worker=worker)
        return await topic.while_declared(send, node, waiter)
