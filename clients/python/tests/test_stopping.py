"""What becomes of a job that is cancelled while it runs."""

import asyncio
from contextlib import suppress

import pytest

from tsq import AsyncQueue, Queue
from tsq.testing import FakeServer

HANDLERS = """
    def end(job):
        if job.data == 0:
            job.mark_completed()
        if job.data == "raise":
            raise ValueError("stopped")
        return job.data

    def function(job):
        try:
            job.update_progress("begun")
            while not job.cancelled:
                time.sleep(0.01)
        except KeyboardInterrupt:
            pass
        return end(job)

    async def coroutine(job):
        try:
            job.update_progress("begun")
            await asyncio.sleep(60)
        except asyncio.CancelledError:
            return end(job)
"""


def cancel_when_busy(queue, id):
    """Returns the job as it has ended."""
    for job in queue.watch(id):
        if job.progress is not None and not job.stopping:
            queue.cancel(id, running=True)
    return job


@pytest.mark.parametrize("keeps_results", [False, True])
@pytest.mark.parametrize("processes", [False, True])
@pytest.mark.parametrize("handler", ["function", "coroutine"])
def test_only_mark_completed_finishes_a_cancelled_job(
    topic, url, script, handler, processes, keeps_results
):
    queue = Queue(topic, url, keep_results=keeps_results, settings={"keep_finished": "1h"})
    ids = [queue.add(data).id for data in (0, "partial", None, "raise")]
    script(f"{HANDLERS}\n    queue.work({handler}, processes={processes})")
    jobs = [cancel_when_busy(queue, id) for id in ids]
    assert [job.state for job in jobs] == ["finished", *["cancelled"] * 3]
    assert jobs[0].result == (0 if keeps_results else None)


@pytest.mark.parametrize("kind", ["def", "async def"])
def test_a_loop_that_only_reports_progress_keeps_its_lease_and_is_told(topic, url, script, kind):
    queue = Queue(topic, url, keep_results=True)
    id = queue.add(1).id
    script(f"""
        {kind} handle(job):
            began = time.monotonic()
            while not job.lease_lost:
                job.update_progress(int(time.monotonic() - began))
            job.mark_completed()
            return [job.cancelled, job.attempts]
        tsq.Queue({topic!r}, {url!r}, lease=3).work(handle)
    """)
    next(job for job in queue.watch(id) if (job.progress or 0) >= 4)
    assert queue.cancel(id, running=True) == "stopping"
    assert queue.result(id, timeout=30) == [True, 1]


@pytest.mark.parametrize(("value", "state"), [(0, "finished"), ("partial", "cancelled")])
def test_a_fake_server_has_the_same_rule(value, state):
    queue = AsyncQueue("q", settings={"keep_finished": "1h"})

    async def handle(job):
        await queue.cancel(job.id, running=True)
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(60)
        if value == 0:
            job.mark_completed()
        return value

    async def main():
        await queue.add(1, id="a")
        await server.run_async("q", handle)
        return [job.state async for job in queue.watch("a")]

    with FakeServer() as server:
        assert asyncio.run(main()) == [state]


def test_a_fake_server_runs_a_job_with_the_id_of_a_stopping_one_afterwards():
    queue, events = Queue("q"), []

    def handle(job):
        if job.data == "old":
            events.append(queue.add("old", id="a").status)
            queue.cancel("a", running=True)
            events.extend(queue.add(data, id="a").status for data in ("new", "new"))
            server.run("q", handle)  # As a second worker would.
            assert job.cancelled
        events.append(job.data)

    with FakeServer() as server:
        queue.add("old", id="a")
        server.run("q", handle)
    assert events == ["duplicate", "added", "duplicate", "old", "new"]


def test_a_fake_server_replaces_a_stopping_job():
    queue, runs = Queue("q"), []

    def handle(job):
        runs.append(job.data)
        if job.data == "first":
            queue.cancel("a", running=True)
            assert queue.add("instead", id="a", replace=True).status == "replaced"

    with FakeServer() as server:
        queue.add("first", id="a")
        server.run("q", handle)
    assert runs == ["first", "instead"]
