"""Coroutines that add at the same time share requests, and keep their own outcomes."""

import asyncio

import pytest

from tsq import AsyncQueue, RefusedError, UnavailableError
from tsq._http.node import Node


@pytest.fixture
def paths(monkeypatch):
    """The paths of all requests. One with a job whose data is "hang" gets no response."""
    sent = []
    send = Node._request

    async def watch(node, method, path, waiter, query, body, worker):
        sent.append(path)
        if b"hang" in body:
            await asyncio.Event().wait()
        return await send(node, method, path, waiter, query, body, worker)

    monkeypatch.setattr(Node, "_request", watch)
    return sent


def run(url, topic, paths, calls, **options):
    async def main():
        queue = AsyncQueue(topic, url, **options)
        await queue.add(1, id="taken")
        paths.clear()
        return await asyncio.gather(*calls(queue), return_exceptions=True)

    return asyncio.run(main())


def test_a_lone_add_shares_nothing(url, topic, paths):
    run(url, topic, paths, lambda queue: [queue.add("a")])
    assert paths == ["/pub"]


def test_concurrent_adds_share_a_request(url, topic, paths):
    ids = ["a", "b", "taken", "c", "c"]
    results = run(url, topic, paths, lambda queue: [queue.add(1, id=id) for id in ids])
    assert [one.status for one in results] == ["added", "added", "duplicate", "added", "duplicate"]
    assert paths == ["/pub", "/pub/batch"]


def test_a_refused_job_fails_only_its_own_call(url, topic, paths):
    def calls(queue):
        return [queue.add(1, id=f"j{i}", delay=delay) for i, delay in enumerate([0, 0, 7200, 0])]

    results = run(url, topic, paths, calls, settings={"max_delay": "1h"})
    assert isinstance(results.pop(2), RefusedError)
    assert [one.status for one in results] == ["added"] * 3


def test_a_shared_add_keeps_its_own_deadline(url, topic, paths):
    def calls(queue):
        return [queue.add("a"), queue.add("hang", enqueue_timeout=0.1)]

    first, second = run(url, topic, paths, calls)
    assert (first.status, type(second)) == ("added", UnavailableError)
