"""The limits of docs/reference/limits.md, at the limit and beyond it."""

import asyncio
from unittest.mock import MagicMock, Mock

import pytest

from tsq import Queue, UnavailableError
from tsq._calls.jobs import _batches
from tsq._http.waiting import AsyncWaiter, CallLimit, Waiter, run
from tsq._worker.worker import Worker


def test_a_worker_has_up_to_1000_slots(listener_url):
    with Queue("q", listener_url) as queue:
        # `processes` is checked next, so a worker with a valid concurrency does not start either.
        with pytest.raises(TypeError, match="processes must be"):
            queue.work(lambda job: None, concurrency=1000, processes=1)
        with pytest.raises(ValueError, match=r"concurrency.*1,?000"):
            queue.work(lambda job: None, concurrency=1001, processes=1)


@pytest.mark.parametrize(("waiter", "complete"), [(Waiter, run), (AsyncWaiter, asyncio.run)])
def test_a_client_makes_64_calls_at_a_time(waiter, complete):
    limit = CallLimit()

    async def nested(calls):
        return calls == 0 or await waiter().in_turn(limit, 0, lambda: nested(calls - 1))

    assert complete(nested(64))
    with pytest.raises(UnavailableError, match="too many calls"):
        complete(nested(65))


@pytest.mark.parametrize(("jobs", "sizes"), [(1000, [1000]), (1001, [1000, 1])])
def test_a_request_of_a_bulk_has_up_to_1000_jobs(jobs, sizes):
    job = Mock(is_call=False, batch_entry=lambda: b"{}")
    assert [len(batch) for batch, _ in _batches([job] * jobs)] == sizes


@pytest.mark.parametrize(("concurrency", "limit"), [(1, 100), (100, 100), (101, 101)])
def test_a_worker_takes_no_jobs_with_100_abandoned_handlers_or_one_per_slot(concurrency, limit):
    worker = Worker(MagicMock(), Mock(), concurrency, 0, lambda: False)
    free_slots = []
    for count in (limit - 1, limit, limit + 1):
        worker._abandoned = {Mock() for _ in range(count)}
        free_slots.append(worker._free_slots())
    assert free_slots == [concurrency, 0, 0]
