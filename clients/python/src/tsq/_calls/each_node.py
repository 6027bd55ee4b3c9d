"""Makes a call on several nodes without replication, none of which can answer for the others.

The rules are those of "Nodes that do not replicate" in docs/reference/job-calls.md.
"""

import math
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

from .._errors import TsqError, UnavailableError
from .._http.node import Node
from .._http.shared_calls import send_call
from .._http.waiting import Waiter
from .._models import Json

Ask = Callable[[Json, Node], Awaitable[Json]]
"""Repeats a call at one node until that has answered."""

_RANK_BY_STATE = {"waiting": 3, "delayed": 3, "running": 2}
_DONE, _PENDING, _ENDED, _ABSENT = 4, 2, 1, 0


class EachNode:
    """One call. `nodes` begin with the one that would get a new job."""

    def __init__(self, nodes: Sequence[Node], ask: Ask, waiter: Waiter, timeout: float) -> None:
        self._nodes = nodes
        self._ask = ask
        self._waiter = waiter
        self._timeout = timeout

    async def answer(self, call: Json) -> Json:
        call = call | {"each_node": True}
        if call["op"] == "counts":
            return _add_up([await self._ask(call, node) for node in self._nodes])
        if call["op"] == "list":
            return await self._list(call)
        if call["op"] not in ("retry", "rerun", "replace", "add"):
            return (await self._search(call))[0]
        target = {name: call[name] for name in ("topic", "channel", "id", "each_node")}
        found, node = await self._search(target | {"op": "find"})
        if call["op"] in ("replace", "add"):
            return await self._ask(call, node if "job" in found else self._nodes[0])
        if "job" not in found or _rank(found) >= _PENDING:
            return found
        del call["id"]
        return await self._ask(call | {"message_id": found["job"]["message_id"]}, node)

    async def locate(self, find: Json) -> Node:
        """The node that has a job, or any if none has."""
        return (await self._search(find | {"each_node": True}))[1]

    async def _search(self, call: Json) -> tuple[Json, Node]:
        answers: list[tuple[Json, Node]] = []
        failure = None
        is_decided = False
        for node in self._nodes:
            if not is_decided:
                try:
                    answers.append((await self._ask(call, node), node))
                    is_decided = _rank(answers[-1][0]) >= _PENDING
                except UnavailableError as error:
                    failure = error  # It does not matter if another node has the job pending.
            elif call["op"] not in ("find", "children"):
                # An add that was repeated at another node is stored on both. The job has been
                # found, so each further node gets one attempt, whose failure is only logged.
                self._waiter.timeout = self._timeout
                with suppress(TsqError):
                    answers.append((await send_call(call, node, self._waiter), node))
        if failure is not None and not is_decided:
            raise failure
        return max(answers, key=lambda answer: _precedence(answer[0]))

    async def _list(self, call: Json) -> Json:
        """Lists one node after another. A cursor is a node's number, followed by its own cursor."""
        nodes = sorted(self._nodes, key=lambda node: node.url)
        number, separator, after = call.pop("after", "0:").partition(":")
        if not separator or number not in map(str, range(len(nodes))):
            raise ValueError("after must be the next of a page from the same list of addresses")
        page: Json = {"jobs": [], "complete": True, "warnings": []}
        for index in range(int(number), len(nodes)):
            if (room := call["limit"] - len(page["jobs"])) == 0:
                return {"page": page | {"next": f"{index}:"}}
            fields = {"limit": room, "after": after} if after else {"limit": room}
            own = (await self._ask(call | fields, nodes[index]))["page"]
            page["jobs"] += own["jobs"]
            page["warnings"] += own["warnings"]
            page["complete"] &= own["complete"]
            if "next" in own:
                return {"page": page | {"next": f"{index}:{own['next']}"}}
            after = ""
        return {"page": page}


def _rank(reply: Json) -> int:
    if reply["outcome"] == "done":
        return _DONE
    return _RANK_BY_STATE.get(reply["job"]["state"], _ENDED) if "job" in reply else _ABSENT


def _precedence(reply: Json) -> tuple[int, float, bool, bool]:
    """A job without any known time may be the latest. In a tie, a dead job counts as earlier."""
    job = reply.get("job", {})
    time_ms = job.get("finished") or job.get("died") or job.get("published") or math.inf
    return _rank(reply), time_ms, job.get("state") != "dead", job.get("outcome") == "unknown"


def _add_up(replies: list[Json]) -> Json:
    parts = [reply["counts"] for reply in replies]
    counts: Json = {"paused": any(part["paused"] for part in parts)}
    for state in "waiting", "delayed", "waiting_for_children", "running", "dead", "finished":
        if numbers := [part[state] for part in parts if state in part]:
            counts[state] = sum(numbers)
    times = [reply["records_since"] for reply in replies if "records_since" in reply]
    return {"counts": counts, "records_since": max(times, default=None)}
