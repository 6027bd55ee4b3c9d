"""Keeps a queue's settings and schedules declared."""

import math
import re
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TypeVar

from .._errors import MissingOptionError, RefusedError, TsqError, UnavailableError
from .._http.node import Node
from .._http.transport import Attempt, Transport
from .._http.waiting import Waiter, run
from .._models import Json
from .._runtime import PerProcess, log, warn_once
from .channel import Channel
from .effects import is_ignored
from .outgoing import settings_for
from .reminder import remind_of_schedules

T = TypeVar("T")
Needs = frozenset[str]
"""Settings that have a cost, so that only the first job that needs one turns it on."""

_UNDECLARED = ("IDS_NOT_TRACKED", "INVALID_ARG_PUBLISH_ID", "TOPIC_NOT_FOUND", "CHANNEL_NOT_FOUND")
_NEWER_FIELD = re.compile(r'unknown field "(id|max_run_time)"')


class QueueChannel(Channel):
    """A queue's channel. It is declared at each address before its use, and after a deletion.

    Threads share it without a lock. At worst, two of them send the same declaration.
    """

    def __init__(
        self,
        transport: Transport,
        topic: str,
        name: str,
        settings: Json,
        schedules: Json | None,
        version: int,
    ) -> None:
        super().__init__(transport, topic, name)
        self._settings = settings
        self._schedules = schedules
        self._version = {"version": version} if version else {}
        self._declare_schedules_at = 0.0
        self._incarnation: str | None = None
        self._declared: dict[Node, Needs] = {}
        self._declaring: PerProcess[set[Needs]] = PerProcess(set)
        self.ignores_keys = False
        self.settings_in_effect: Json = {}
        self._run_time_limits: dict[Node, tuple[Json, float | None]] = {}
        """The longest `max_run_time` of a job, with the `/info` that was current at that time."""
        self._cancel_reminder: Callable[[], object] | None = None

    def expect_use(self) -> None:
        if self._schedules:
            self._cancel_reminder = remind_of_schedules(self, self.topic)

    def schedules(self) -> dict[str, Json]:
        """By the names that the program has given them."""
        prefix = f"{self.topic}."
        return {name.removeprefix(prefix): one for name, one in (self._schedules or {}).items()}

    async def declare(self, node: Node, waiter: Waiter, declaration: Json, **query: str) -> Json:
        if self._cancel_reminder is not None:
            self._cancel_reminder()
        try:
            declared = await super().declare(node, waiter, declaration, **query)
        except RefusedError as error:
            if error.code == "INVALID_SCHEDULE" and (field := _NEWER_FIELD.search(error.detail)):
                detail = f"nsqd lacks the schedule option {field[1]}"
                advice = f"upgrade it to a release after 0.7.0 ({node.url})"
                raise MissingOptionError("NOT_SUPPORTED", f"{detail}: {advice}") from None
            raise
        self.settings_in_effect = declared["settings"]
        self.ignores_keys = is_ignored("key", declared["settings"])
        limit_ms = declared.get("limits", {}).get("max_own_run_time")
        self._run_time_limits[node] = node.known_info, limit_ms and limit_ms / 1000
        return declared

    async def _check_run_time(self, node: Node, waiter: Waiter, seconds: float) -> None:
        """Refuse a job's own `max_run_time` if nsqd would store it without any effect."""
        info, limit = self._run_time_limits.get(node, ({}, None))
        if limit is None or info is not await node.info(waiter):  # nsqd may have been replaced.
            await self.declare(node, waiter, {})
            _, limit = self._run_time_limits[node]
        if limit is None:
            detail = "max_run_time on a job needs a later nsqd than 0.7.0, on every node"
            raise MissingOptionError("NOT_SUPPORTED", f"{detail} ({node.url})")
        if seconds > limit:
            warn_once(f"a job's max_run_time is limited to {limit:g} s by nsqd's --max-msg-timeout")

    async def receive(self, node: Node, waiter: Waiter, fields: Json, worker: str) -> Json:
        send = partial(super().receive, fields=fields | {"declared": "true"}, worker=worker)
        reply = await self._while_declared(send, frozenset(), node, waiter)
        # nsqd 0.6.0 does not turn on the settings that a job from the outbox needs.
        if needs := settings_for(name for one in reply["messages"] for name in one["headers"]):
            try:
                await self._declare_settings(needs, node, waiter)
            except TsqError as error:
                log.warning("%s: cannot turn on a job's options: %s", self.topic, str(error))
        return reply

    async def other_settings(self, waiter: Waiter) -> Json:
        """The settings that are in force although this program does not give them."""

        async def read(node: Node, waiter: Waiter) -> Json:
            topic = await node.send_json("GET", "/topic/settings", waiter, {"topic": self.topic})
            channel = await node.send_json("GET", "/topic/settings", waiter, self.names)
            return {**topic["own"], **channel["own"]}

        own = await self.call(waiter, read)
        return {name: own[name] for name in sorted(own.keys() - self._settings.keys())}

    async def call(
        self,
        waiter: Waiter,
        send: Attempt[T],
        only: Node | None = None,
        patience: int = 1,
        needs: Needs = frozenset(),
        run_time: float = 0,
    ) -> T:
        """Like `Transport.call`, at a node where the queue is declared.

        `run_time` is the longest `max_run_time` among the jobs of the call.
        """

        async def check_and_send(node: Node, waiter: Waiter) -> T:
            await self._check_run_time(node, waiter, run_time)
            return await send(node, waiter)

        attempt = partial(self._while_declared, check_and_send if run_time else send, needs)
        return await self.transport.call(waiter, attempt, only, patience)

    async def declare_now(self, waiter: Waiter) -> None:
        self._declared.clear()
        for scope in await self.transport.scopes(waiter):
            await self.transport.call(waiter, partial(self._declare_settings, frozenset()), scope)
        await self.transport.call(waiter, self._declare_schedules)

    def declare_soon(self, needs: Needs) -> None:
        """Declare the queue for a job in the outbox, whose transaction must not wait for nsqd."""
        declaring = self._declaring.get()
        if needs in declaring or any(needs <= had for had in list(self._declared.values())):
            return

        def declare() -> None:
            waiter = Waiter(call_timeout=self.transport.request_timeout)
            try:
                run(self.call(waiter, Node.info, needs=needs))
            except TsqError as error:
                log.warning("%s: cannot declare the queue yet: %s", self.topic, str(error))
            finally:
                declaring.discard(needs)

        declaring.add(needs)
        with suppress(RuntimeError):  # Python starts no threads while it exits.
            # A short script waits for this thread when it ends.
            threading.Thread(target=declare, name="tsq-declare", daemon=False).start()

    async def _while_declared(
        self, send: Attempt[T], needs: Needs, node: Node, waiter: Waiter
    ) -> T:
        await self._declare_settings(needs, node, waiter)
        if self._declare_schedules_at <= time.monotonic():
            try:
                await self._declare_schedules(node, waiter)
            except UnavailableError as error:
                # They may belong to a node that is down, and jobs need not wait for that.
                log.warning("%s: cannot declare the schedules yet: %s", self.topic, str(error))
                self._declare_schedules_at = time.monotonic() + 2 * self.transport.lease
        try:
            return await send(node, waiter)
        except RefusedError as error:
            if error.code not in _UNDECLARED:
                raise
            # The topic was deleted, or a node behind a load balancer has yet to learn of it.
            self._incarnation = None
            self._declared.clear()
            self._declare_schedules_at = 0
            raise UnavailableError(error.code, error.detail) from error

    async def _declare_settings(self, needs: Needs, node: Node, waiter: Waiter) -> None:
        if (enabled := self._declared.get(node)) is None:
            # With `repeat`, nsqd keeps what newer code has declared in the meantime.
            repeat = {"repeat": known} if (known := self._incarnation) else {}
            declaration: Json = {"settings": self._settings, **self._version}
            # nsqd warns of schedules that a queue gets only after its first declaration.
            if self._schedules is not None and await self._covers_all(node, waiter):
                declaration["schedules"] = self._schedules
            declared = await self.declare(node, waiter, declaration, queue="true", **repeat)
            self._incarnation = declared["incarnation"]
            await self._divide_rate(declared["settings"], node, waiter)
            enabled = self._declared[node] = frozenset()
        if missing := needs - enabled:
            declared = await self.declare(node, waiter, {"defaults": dict.fromkeys(missing, "yes")})
            for name in missing:
                if declared["settings"][name] != "yes":
                    log.warning("%s: a job's option has no effect with %s=no", self.topic, name)
            self._declared[node] = enabled | needs

    async def _divide_rate(self, settings: Json, node: Node, waiter: Waiter) -> None:
        """Nodes that do not replicate cannot count a rate together, so each gets a share."""
        count = len(self.transport.nodes)
        if settings.get("rate_scope") != "cluster" or int(settings["rate_nodes"]) >= count:
            return
        if not await self._covers_all(node, waiter):
            await self.declare(node, waiter, {"settings": {"rate_nodes": count}})

    async def _declare_schedules(self, node: Node, waiter: Waiter) -> None:
        if (schedules := self._schedules) is not None:
            needs = settings_for(f"##{field}" for one in schedules.values() for field in one)
            await self._declare_settings(needs, node, waiter)
            if not await self._covers_all(node, waiter):
                for holder, own in (await self._place_schedules(schedules, waiter)).items():
                    await self._declare_settings(needs, holder, waiter)
                    await self.declare(holder, waiter, {"schedules": own, **self._version})
        self._declare_schedules_at = math.inf

    async def _covers_all(self, node: Node, waiter: Waiter) -> bool:
        return len(self.transport.nodes) == 1 or "peers" in await node.info(waiter)

    async def _place_schedules(self, schedules: Json, waiter: Waiter) -> dict[Node, Json]:
        """Without replication, each node that has a schedule would add its job, so one gets it."""
        nodes = sorted(self.transport.nodes, key=lambda one: one.url)
        placed: dict[Node, Json] = {}
        for one in nodes:
            listed = (await one.send_json("GET", "/schedules", waiter))["schedules"]
            if names := {its["name"] for its in listed if its["topic"] == self.topic}:
                placed[one] = {name: schedules[name] for name in names & schedules.keys()}
        new = schedules.keys() - {name for own in placed.values() for name in own}
        placed.setdefault(nodes[0], {}).update({name: schedules[name] for name in new})
        return placed
