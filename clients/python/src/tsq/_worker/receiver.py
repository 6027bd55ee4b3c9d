"""Asks for as many messages as the worker has free slots, with one request at a time."""

import os
import socket
import time

from .._calls.channel import Channel
from .._errors import TsqError
from .._http.node import Node
from .._http.waiting import Waiter, run
from .._models import Json, format_duration
from .._runtime import log
from .lease import Lease, tokens_of
from .leases import outcomes_of
from .worker import Worker


class Receiver:
    def __init__(self, channel: Channel, worker: Worker) -> None:
        self._channel = channel
        self._transport = channel.transport
        self._topic = channel.topic
        self._worker = worker
        self._fields = {
            "lease": format_duration(self._transport.lease),
            "client_id": f"{socket.gethostname()[:50]}-{os.getpid()}",
        }
        self._has_warned_of_scope = False
        self._has_warned_of_limit = False

    def run(self) -> None:
        """Returns at a shutdown, and raises if nsqd refuses the first request."""
        transport = self._transport
        node = transport.nodes[0]
        pauses = transport.pauses()
        has_received = False
        empty_polls = 0
        move_at = 0.0
        while True:
            slots, finished = self._worker.wait_for_slots()
            if slots == 0:
                return
            node = transport.pick(node)
            # In a local topic each node has its own messages, so wait only if all were empty.
            # The outcome of finishes must be known in time to repeat them.
            count = len(transport.nodes)
            may_wait = self._worker.has_answer and empty_polls >= count - 1 and not finished
            wait = transport.interval / count if may_wait else 0
            sent_at = time.monotonic()
            try:
                leases = self._receive(node, slots, wait, finished)
            except TsqError as error:
                self._worker.settle(finished, is_applied=False)
                has_begun = self._worker.is_in_background and self._worker.has_answer is not None
                if transport.may_retry(error) or has_received:
                    self._worker.has_answer = False
                if transport.may_retry(error):
                    time.sleep(next(pauses))
                elif has_received or has_begun:
                    log.error("%s: cannot receive, and will try again: %s", self._topic, str(error))
                    node = transport.after(node)
                    time.sleep(transport.request_timeout)
                else:
                    raise
                continue
            self._worker.settle(finished, is_applied=True)
            has_received = self._worker.has_answer = True
            pauses = transport.pauses()
            empty_polls = 0 if leases else empty_polls + 1
            now = time.monotonic()
            if not leases or now >= move_at:
                node = transport.after(node)
                move_at = now + transport.interval
            self._worker.dispatch(leases, now - sent_at > transport.lease / 3, node)

    def _receive(self, node: Node, slots: int, wait: float, finished: list[Lease]) -> list[Lease]:
        timeout = self._transport.request_timeout
        fields = self._fields | {
            "max": slots,
            "wait": format_duration(wait),
            "finish": tokens_of(finished, "/finish"),
        }
        run(node.info(Waiter(timeout)))
        sent_at = time.monotonic()
        reply = run(self._channel.receive(node, Waiter(wait + timeout), fields, self._worker.id))
        self._worker.leases.note_limit(reply)
        self._worker.leases.note_results(finished, reply)
        unsaved = []
        for lease, outcome in zip(finished, outcomes_of(reply.get("results", ())), strict=False):
            if outcome == "unsaved":
                unsaved.append(lease)
            elif outcome != "ok":
                self._worker.leases.warn_unconfirmed(lease, "its lease had ended")
        if unsaved:
            self._worker.repeat_unsaved(unsaved)
        if reply.get("scope") == "node" and not reply["messages"]:
            self._look_elsewhere(node)
        for received in reply["messages"]:
            received["keeps_result"] = reply.get("keeps_results", False)
            received["max_attempts"] = reply.get("max_attempts", 0)
        now = time.monotonic()
        return [
            Lease(received, node, now, now, sent_at, self._run_limit(received, reply))
            for received in reply["messages"]
        ]

    def _run_limit(self, received: Json, reply: Json) -> float | None:
        own_ms = received.get("run_limit_ms")
        if not own_ms and "##max_run_time" in received["headers"] and not self._has_warned_of_limit:
            self._has_warned_of_limit = True
            needs = "it must be a duration from 1s to 7d"
            log.warning("%s: a job's own max_run_time has no effect: %s", self._topic, needs)
        limit_ms = own_ms or reply.get("max_run_time_ms")
        return limit_ms / 1000 if limit_ms else None

    def _look_elsewhere(self, node: Node) -> None:
        """Other nodes may have messages. A load balancer may choose one for a new connection."""
        if len(self._transport.nodes) > len(node.known_info.get("peers", ())):
            return
        node.disconnect()
        if not self._has_warned_of_scope:
            self._has_warned_of_scope = True
            advice = "partition it, or list the address of every node"
            log.warning("%s: each node has its own messages of this topic; %s", self._topic, advice)
