"""Stops a channel's deliveries for a while, through the setting `hold_until`."""

import time
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from .._arguments.durations import format_duration, hold_seconds_of
from .._errors import RefusedError, TsqError
from .._http.node import Node
from .._http.waiting import Waiter
from .channel import Channel


@dataclass(frozen=True)
class Hold:
    seconds: float
    """How long it lasts from the call."""
    until: datetime
    is_duration: bool
    """Whether `until` comes from this machine's clock, so that nsqd should correct it."""

    @staticmethod
    def of(delay: object) -> Hold:
        seconds = hold_seconds_of(delay)
        if isinstance(delay, datetime):
            return Hold(seconds, delay.astimezone(UTC), is_duration=False)
        return Hold.lasting(seconds)

    @staticmethod
    def lasting(seconds: float) -> Hold:
        until = datetime.now(UTC) + timedelta(seconds=seconds)
        return Hold(seconds, until, is_duration=True)


async def set_hold(channel: Channel, waiter: Waiter, hold: Hold | None) -> None:
    """None ends the hold. If a node fails, the others still get the change."""

    async def send(node: Node, waiter: Waiter) -> None:
        until = hold and hold.until.isoformat(timespec="milliseconds").replace("+00:00", "Z")
        query = {}
        if hold is not None and hold.is_duration:
            query["hold_for"] = format_duration(max(hold.until.timestamp() - time.time(), 0))
        declared = await channel.declare(node, waiter, {"settings": {"hold_until": until}}, **query)
        if hold is None and _is_ahead(effective := declared["settings"]["hold_until"]):
            detail = f"the hold is not changed: an operator has set hold_until={effective}"
            raise RefusedError("HELD_BY_OPERATOR", detail)

    failure: TsqError | None = None
    scopes = await channel.transport.scopes(waiter)
    for scope in sorted(scopes, key=lambda node: node is not None and node.is_down):
        try:
            # A waiter keeps the deadline of its call, which one silent node would use up.
            await channel.call(type(waiter)(call_timeout=waiter.call_timeout), send, scope)
        except TsqError as error:
            failure = failure or error
    if failure is not None:
        raise failure


def _is_ahead(until: str) -> bool:
    if until == "off":
        return False
    return datetime.fromisoformat(until).timestamp() > time.time()
