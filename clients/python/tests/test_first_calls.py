"""Simultaneous calls share the requests that each needs first."""

import asyncio
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import get

from tsq import AsyncClient, AsyncQueue, Queue, RefusedError, UnavailableError
from tsq._http.node import Node

DECLARE = "/channel/declare"


class Requests(Counter):
    """Counts requests by path. Those of a first call are slow, and a declaration may fail."""

    failures = ()


@pytest.fixture
def requests(monkeypatch):
    counts, request = Requests(), Node._request

    async def slow(node, method, path, waiter, *rest):
        counts[path] += 1
        if path in ("/info", DECLARE):
            await waiter.sleep(0.5)
        if path == DECLARE and counts.failures:
            raise node.error_of(node.url, counts.failures.pop(), {"message": "NO"})
        return await request(node, method, path, waiter, *rest)

    monkeypatch.setattr(Node, "_request", slow)
    return counts


def together(call, **options):
    async def main():
        return await asyncio.gather(*(call() for _ in range(50)), **options)

    return asyncio.run(main())


def test_threads_share_each_step(topic, url, requests):
    queue = Queue(topic, url)
    with ThreadPoolExecutor(30) as pool:
        list(pool.map(lambda data: queue.add(data, priority=1), range(100)))
    assert (requests["/info"], requests[DECLARE], queue.counts().waiting) == (1, 2, 100)


def test_coroutines_share_after_a_failure_and_after_a_deletion(topic, url, requests):
    queue = AsyncQueue(topic, url)
    requests.failures = [503]
    together(lambda: queue.add(1))
    assert (requests["/info"], requests[DECLARE]) == (1, 2)
    get(f"{url}/topic/delete?topic={topic}", b"")
    together(lambda: queue.add(1))
    assert (requests[DECLARE], asyncio.run(queue.counts()).waiting) == (3, 50)


def test_publishers_restore_a_deleted_topic_once(topic, url, requests):
    client = AsyncClient(url)
    asyncio.run(client.declare(topic, "audit"))
    get(f"{url}/topic/delete?topic={topic}", b"")
    together(lambda: client.publish(topic, "a"))
    assert requests[DECLARE] == 2


def test_each_caller_gets_its_own_copy_of_a_refusal(topic, url, requests):
    queue = AsyncQueue(topic, url)
    requests.failures = [403]
    errors = together(lambda: queue.add(1), return_exceptions=True)
    assert {type(error) for error in errors} == {RefusedError}
    assert (len({error.id for error in errors}), requests[DECLARE]) == (50, 1)


def test_each_caller_keeps_its_own_deadline_and_cancellation(topic, url, requests):
    queue = AsyncQueue(topic, url)

    async def main():
        first = asyncio.create_task(queue.add(1))
        while not requests[DECLARE]:
            await asyncio.sleep(0.001)
        leaving, *others = (asyncio.create_task(queue.add(1)) for _ in range(10))
        with pytest.raises(UnavailableError, match="TIMEOUT"):
            await queue.add(1, enqueue_timeout=0.01)
        assert leaving.cancel() and first.cancel()
        await asyncio.gather(*others)
        assert (requests[DECLARE], (await queue.counts()).waiting) == (2, 9)

    asyncio.run(main())
