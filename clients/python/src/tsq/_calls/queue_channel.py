"""Keeps a queue's settings and schedules declared."""

import math
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from .._errors import RefusedError, TsqError, UnavailableError
from .._http.node import Node
from .._http.shared_steps import share_step
from .._http.transport import Attempt, Transport
from .._http.waiting import Waiter, run
from .._models import Json
from .._runtime import PerProcess, log, warn_once
from .channel import Channel
from .effects import is_ignored, useless_key, uses_keys
from .outgoing import settings_for
from .reminder import remind_of_schedules
from .renewal import Renewal

Needs = frozenset[str]
"""Settings that have a cost, so that only the first job that needs one turns it on."""

UNDECLARED = ("IDS_NOT_TRACKED", "TOPIC_NOT_FOUND", "CHANNEL_NOT_FOUND")
SEVERAL_NODES = "several_nodes"
"""A parameter of a declaration, and the feature of an nsqd that takes it."""


class QueueChannel(Channel):
    """A queue's channel. It is declared at each address before its use, and after a deletion.

    Simultaneous calls share each declaration. With several addresses, nsqd refuses it unless the
    queue is replicated, so that any node answers for the whole queue.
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
        self.settings = settings
        self.call_fields: Json = {**self.names, "each_node": len(transport.nodes) == 1}
        """For each call. A single address names the queue's node, whatever discovery lists."""
        self._schedules = schedules
        fields = (field for one in (schedules or {}).values() for field in one)
        self._needs_of_schedules = settings_for(f"##{field}" for field in fields)
        self._renewal = PerProcess(Renewal)
        self._version = {"version": version} if version else {}
        self._incarnation: str | None = None
        self._declared: dict[Node, Needs] = {}
        self._deletions = 0
        """How often the queue was found to be missing."""
        self._declaring: PerProcess[set[Needs]] = PerProcess(set)
        self.settings_in_effect: Json = {}
        """As the latest declaration has found them. Empty before the first."""
        self._longest_run_time = math.inf
        """The longest `max_run_time` that nsqd grants a job."""
        self._has_asked_about_keys = False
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
        declared = await super().declare(node, waiter, declaration, **query)
        self.settings_in_effect = declared["settings"]
        self._longest_run_time = declared["limits"]["max_own_run_time"] / 1000
        return declared

    def warn_of_run_time(self, seconds: float) -> None:
        if seconds > (limit := self._longest_run_time):
            warn_once(f"a job's max_run_time is limited to {limit:g} s by nsqd's --max-msg-timeout")

    @property
    def known_settings(self) -> Json:
        """What can be said of the settings without asking nsqd."""
        return self.settings_in_effect | self.settings

    async def check_key(self, waiter: Waiter) -> None:
        """Refuse a job's key if the queue has no use for it."""
        if not self.settings_in_effect or is_ignored("key", self.settings_in_effect):
            await self.call(waiter, self._check_key_at)

    async def check_key_in_transaction(self, waiter: Waiter) -> None:
        """The same for a call that must work while nsqd is down, and then not wait each time."""
        if self.settings_in_effect:
            must_ask = is_ignored("key", self.settings_in_effect)
        else:
            must_ask = not self._has_asked_about_keys and not uses_keys(self.settings)
        if not must_ask:
            return
        self._has_asked_about_keys = True
        try:
            limited = type(waiter)(call_timeout=self.transport.request_timeout)
            await self.call(limited, self._check_key_at)
        except TsqError:  # The declaration in the background reports it.
            if is_ignored("key", self.settings_in_effect):
                raise useless_key(self.topic) from None

    async def _check_key_at(self, node: Node, waiter: Waiter) -> None:
        if is_ignored("key", self.settings_in_effect):
            await self.declare(node, waiter, {})  # An operator may have changed them since.
        if is_ignored("key", self.settings_in_effect):
            raise useless_key(self.topic)

    async def receive(self, node: Node, waiter: Waiter, fields: Json, worker: str) -> Json:
        send = partial(super().receive, fields=fields | {"declared": "true"}, worker=worker)
        return await self._while_declared(send, frozenset(), node, waiter)

    async def other_settings(self, waiter: Waiter) -> Json:
        """The settings that are in force although this program does not give them."""

        async def read(node: Node, waiter: Waiter) -> Json:
            topic = await node.send_json("GET", "/topic/settings", waiter, {"topic": self.topic})
            channel = await node.send_json("GET", "/topic/settings", waiter, self.names)
            return {**topic["own"], **channel["own"]}

        own = await self.call(waiter, read)
        return {name: own[name] for name in sorted(own.keys() - self.settings.keys())}

    async def call[T](
        self,
        waiter: Waiter,
        send: Attempt[T],
        only: Node | None = None,
        needs: Needs = frozenset(),
    ) -> T:
        """Like `Transport.call`, at a node where the queue is declared."""
        attempt = partial(self._while_declared, send, needs)
        return await self.transport.call(waiter, attempt, only)

    async def declare_now(self, waiter: Waiter) -> None:
        self._declared.clear()
        await self.transport.call(waiter, partial(self._declare_settings, frozenset()))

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

    async def _while_declared[T](
        self, send: Attempt[T], needs: Needs, node: Node, waiter: Waiter
    ) -> T:
        await self._declare_settings(needs, node, waiter)
        deletions = self._deletions
        try:
            return await send(node, waiter)
        except RefusedError as error:
            if error.code not in UNDECLARED:
                raise
            # The topic was deleted, or a node behind a load balancer has yet to learn of it.
            if deletions == self._deletions:  # Otherwise another call has noticed it first.
                self._deletions += 1
                self._incarnation = None
                self._declared.clear()
            raise UnavailableError(error.code, error.detail) from error

    async def _declare_settings(self, needs: Needs, node: Node, waiter: Waiter) -> None:
        if self._schedules is not None:
            self._renewal.get().start(self)
            needs |= self._needs_of_schedules
        if node not in self._declared:
            declare = partial(self._declare_queue, node, waiter)
            await share_step((self, node, "queue"), node.url, waiter, declare)
        if needs and (missing := needs - self._declared.get(node, frozenset())):
            enable = partial(self._enable, missing, node, waiter)
            await share_step((self, node, missing), node.url, waiter, enable)

    async def _declare_queue(self, node: Node, waiter: Waiter) -> None:
        if node in self._declared:
            return  # Another thread has just done it.
        # With `repeat`, nsqd keeps what newer code has declared in the meantime.
        query = {"repeat": known} if (known := self._incarnation) else {}
        if len(self.transport.nodes) > 1 and SEVERAL_NODES in (await node.info(waiter))["features"]:
            query[SEVERAL_NODES] = "true"
        declaration: Json = {"settings": self.settings, **self._version}
        if self._schedules is not None:
            declaration["schedules"] = self._schedules
        declared = await self.declare(node, waiter, declaration, queue="true", **query)
        self._incarnation = declared["incarnation"]
        self._declared.setdefault(node, frozenset())

    async def _enable(self, needs: Needs, node: Node, waiter: Waiter) -> None:
        if needs <= self._declared.get(node, frozenset()):
            return  # Another thread has just done it.
        declared = await self.declare(node, waiter, {"defaults": dict.fromkeys(needs, "yes")})
        for name in needs:
            if declared["settings"][name] != "yes":
                log.warning("%s: a job's option has no effect with %s=no", self.topic, name)
        if (enabled := self._declared.get(node)) is not None:
            self._declared[node] = enabled | needs

    async def renew_schedules(self, waiter: Waiter) -> None:
        """Tell nsqd that a running instance lists them. See docs/dev/schedules.md."""

        async def renew(node: Node, waiter: Waiter) -> None:
            if known := self._incarnation:
                query = self.names | {"repeat": known, "renew": "true"}
                renewal = {"schedules": self._schedules, **self._version}
                await node.send_json("PUT", "/channel/declare", waiter, query, renewal)

        await self.transport.call(waiter, renew)
