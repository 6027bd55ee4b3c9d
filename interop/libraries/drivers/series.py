"""The driver's call `measure`, which bench/calls/drivers.ts describes."""

import asyncio
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import tsq

DATA = {"text": "x" * 75}
DELAY = 3600

# For each kind of call, how it is made, and whether its result is right.
CALLS: dict[str, tuple[Callable[[Any, str], Any], Callable[[Any], bool]]] = {
    "add": (lambda q, id: q.add(DATA, id=id, delay=DELAY), lambda got: got.status == "added"),
    "find": (lambda q, id: q.find(id), lambda got: got.state == "delayed"),
    "miss": (lambda q, id: q.find(id), lambda got: got is None),
    "replace": (
        lambda q, id: q.add(DATA, id=id, delay=DELAY, replace=True),
        lambda got: got.status == "replaced",
    ),
    "update": (lambda q, id: q.update(id, data=DATA), bool),
    "counts": (lambda q, _: q.counts(), lambda got: got.delayed > 0),
    "list": (lambda q, _: q.list("delayed", limit=10), lambda got: len(got.jobs) == 10),
    "promote": (lambda q, id: q.promote(id), bool),
    "cancel": (lambda q, id: q.cancel(id), bool),
    "retry": (lambda q, id: q.retry(id), bool),
    "rerun": (lambda q, id: q.rerun(id), bool),
    "drop": (lambda q, id: q.drop(id), bool),
}


def measure(queue: Any, op: str, ids: list[str], callers: int, seconds: float) -> object:
    call, is_right = CALLS[op]
    unused = iter(ids)
    began, began_cpu = time.monotonic(), time.process_time()

    def in_time() -> Iterator[str]:
        while time.monotonic() - began < seconds and (id := next(unused, None)):
            yield id

    def check(result: object) -> None:
        if not is_right(result):
            raise RuntimeError(f"{op} gave {result!r}")

    def call_in_turn(_: int) -> None:
        for id in in_time():
            check(call(queue, id))

    async def await_in_turn() -> None:
        for id in in_time():
            check(await call(queue, id))

    async def await_all() -> None:
        await asyncio.gather(*(await_in_turn() for _ in range(callers)))

    if isinstance(queue, tsq.AsyncQueue):
        asyncio.run(await_all())
    else:
        with ThreadPoolExecutor(callers) as pool:
            list(pool.map(call_in_turn, range(callers)))
    return {
        "seconds": time.monotonic() - began,
        "cpuMicros": (time.process_time() - began_cpu) * 1e6,
        "made": len(ids) - len(list(unused)),
    }
