"""A channel of a topic, as a worker and a declaration see it."""

import re

from .._arguments.foreign import advice_for_setting
from .._errors import RefusedError
from .._http.node import Node
from .._http.transport import Attempt, Transport
from .._http.waiting import Waiter
from .._models import Json
from .._runtime import log, printable


class Channel:
    """A channel that is used as it is."""

    def __init__(self, transport: Transport, topic: str, name: str) -> None:
        self.transport = transport
        self.topic = topic
        self.name = name
        self.names = {"topic": topic, "channel": name}
        self.confirms_at_once = False
        """Whether the last declaration has shown that a response waits for no disk or replica."""

    async def call[T](self, waiter: Waiter, send: Attempt[T], only: Node | None = None) -> T:
        return await self.transport.call(waiter, send, only)

    async def receive(self, node: Node, waiter: Waiter, fields: Json, worker: str) -> Json:
        return await node.send_json("POST", "/receive", waiter, None, self.names | fields, worker)

    async def declare(self, node: Node, waiter: Waiter, declaration: Json, **query: str) -> Json:
        query |= {**self.names, "cluster": "true"}
        replicated = self.transport.replicated_topics
        if self.topic in replicated:
            query["replicated"] = "true"
        try:
            declared = await node.send_json("PUT", "/channel/declare", waiter, query, declaration)
        except RefusedError as error:
            for name in re.findall(r"([\w-]+): unknown", error.detail):
                if error.code == "INVALID_SETTING" and (advice := advice_for_setting(name)):
                    error.detail += f"; for {name}, {advice}"
            raise
        self.confirms_at_once = declared["durability"] in ("memory", "written")
        if declared["durability"] == "replicated":
            replicated.add(self.topic)
        elif "replicated" in query and "durability_gap" not in declared:
            replicated.discard(self.topic)  # An operator has lowered the level.
        for warning in declared["warnings"]:
            log.warning("%s: %s", self.topic, printable(warning))
        return declared
