"""Results, progress and stopping. interop/libraries/results.test.ts has what Go has too."""

import asyncio
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from decimal import Decimal
from json import JSONEncoder
from urllib.parse import quote
from urllib.request import urlopen

import psycopg
import pytest
import sites
from support import is_running, reaches, working

from tsq import AsyncQueue, Job, NewJob, Queue, RefusedError, Reject, ResultError
from tsq._http.connection import Connection
from tsq._http.node import Node
from tsq.testing import FakeServer

site = sites.site


@pytest.fixture
def queue(topic, url):
    with Queue(topic, url, attempts=2, retry="10ms", keep_results=True) as queue:
        yield queue


def outcome(queue, id, **options):
    try:
        return queue.result(id, **options)
    except ResultError as error:
        return error.reason


@pytest.mark.parametrize("is_fake", [False, True])
def test_each_value_is_a_result_or_a_reason(queue, is_fake):
    values = [False, None, 2**70, "\udcff\x7f" * 100_000, object(), float("nan"), "x" * 2**20]
    values.append(Reject("no"))
    runs = []

    def handle(job):
        runs.append(job.data)
        return values[job.data]

    with ExitStack() as stack:
        server = stack.enter_context(FakeServer()) if is_fake else None
        ids = [queue.add(index).id for index in range(len(values))]
        assert outcome(queue, ids[0], timeout=0.05) == "timeout"
        if server:
            server.run(queue.name, handle)
        else:
            stack.enter_context(working(queue, handle))
        assert [outcome(queue, id) for id in ids] == [*values[:4], *["invalid_result"] * 3, "dead"]
        assert outcome(queue, "none") == "not_found"
        assert queue.find(ids[2]).result == 2**70
        assert "must be what JSON can hold" in queue.find(ids[4]).result_error
        assert 2**70 in [job.result for job in queue.list("finished").jobs]
    assert sorted(runs) == list(range(len(values)))


def test_a_queue_that_keeps_no_results_names_the_option(topic, url):
    queue = Queue(topic, url)
    with pytest.raises(RefusedError, match="keep_results=True"):
        queue.result(queue.add(1).id)


def test_the_encoder_applies_to_results_and_progress(topic, url):
    class Encoder(JSONEncoder):
        def default(self, value):
            return str(value)

    queue = Queue(topic, url, keep_results=True, encoder=Encoder)
    with working(queue, lambda job: job.update_progress(Decimal(1)) or Decimal("1.10")):
        assert queue.result(queue.add(1).id) == "1.10"


def test_a_result_that_a_proxy_refuses_does_not_repeat_its_job(queue, monkeypatch):
    request = Node._request

    async def limited(node, method, path, waiter, query, body, worker):
        if len(body) > 100_000:
            raise node.error_of(node.url, 413, {})
        return await request(node, method, path, waiter, query, body, worker)

    monkeypatch.setattr(Node, "_request", limited)
    with working(queue, lambda job: "x" * 200_000):
        assert outcome(queue, id := queue.add(1).id) == "invalid_result"
    assert queue.find(id).attempts == 1


def test_a_failure_says_whether_the_job_runs_again_and_keeps_its_end(queue, caplog):
    seen = []

    def handle(job):
        seen.append(job.is_last_attempt)
        raise ValueError(f"start {'x' * 5000} end")

    with working(queue, handle):
        with pytest.raises(ResultError, match=r"ValueError: start x.*x end$"):
            queue.result(queue.add(1).id)
        assert outcome(queue, queue.add(1, attempts=1).id) == "dead"
    assert seen == [False, True, True]
    futures = [one.partition("has failed, and ")[2] for one in caplog.messages if "failed" in one]
    assert futures == ["will be retried", "will not run again", "will not run again"]


def test_many_waits_take_few_connections_and_no_threads(queue, url, monkeypatch):
    ids = [one.id for one in queue.add_bulk(NewJob(number) for number in range(2500))]
    opened, connect = [], Connection.connect
    monkeypatch.setattr(Connection, "connect", lambda *args: opened.append(1) or connect(*args))

    async def main():
        caller = AsyncQueue(queue.name, url)
        await caller.declare()
        threads = threading.active_count()
        waits = asyncio.gather(*(caller.result(id) for id in ids * 4))
        await asyncio.sleep(1)
        assert (len(opened) <= 2, threading.active_count() <= threads) == (True, True)
        with working(queue, lambda job: job.data, concurrency=50):
            assert await waits == list(range(2500)) * 4

    asyncio.run(main())


def test_threads_share_a_watcher_and_leave_it_alone(queue):
    ids = [queue.add(number).id for number in range(40)]
    with ThreadPoolExecutor(40) as pool:
        waits = [pool.submit(queue.result, id) for id in ids]
        assert outcome(queue, ids[0], timeout=0.2) == "timeout"
        with working(queue, lambda job: job.data, concurrency=4):
            assert [wait.result() for wait in waits] == list(range(40))


def test_a_cancelled_child_is_killed_before_its_job_ends(queue, script):
    worker = script("""
        def handle(job):
            for done in range(100_001):
                job.update_progress(done)
            say("pid", os.getpid())
            while job.data:
                try:
                    time.sleep(60)
                except BaseException:
                    say("told", job.cancelled)
        queue.work(handle, processes=True)
    """)
    id = queue.add(True).id
    next(job for job in queue.watch(id) if job.progress == 100_000)
    assert queue.cancel(id, running=True) == "stopping"
    assert queue.find(id).stopping
    assert outcome(queue, id) == "cancelled"
    assert not is_running(worker.printed(r"pid (\d+)")[0])
    worker.printed("told True")
    assert queue.result(queue.add(False).id) is None


def test_a_cancelled_thread_keeps_its_job_and_may_complete_it(queue):
    may_end = threading.Event()
    with working(queue, lambda job: may_end.wait() and "done"):
        reaches(queue, id := queue.add(1).id, "running")
        assert queue.cancel(id, running=True)
        assert outcome(queue, id, timeout=2.5) == "timeout"
        may_end.set()
        assert queue.result(id) == "done"
    assert not queue.cancel(id, running=True)


def test_a_fake_server_shows_progress_and_stops_a_coroutine():
    queue = AsyncQueue("q", keep_results=True)

    async def handle(job):
        job.update_progress("half")
        await asyncio.sleep(60)

    async def main():
        await queue.add(1, id="a")
        running = asyncio.create_task(server.run_async("q", handle))
        states = []
        async for job in queue.watch("a"):
            states.append(job.state)
            if job.progress == "half":
                assert await queue.cancel("a", running=True) == "stopping"
        await running
        assert (states[0], states[-1]) == ("waiting", "cancelled")

    with FakeServer() as server:
        asyncio.run(main())


def test_a_wait_outlasts_the_outbox_but_not_its_own_transaction(topic, url, postgres, outbox_table):
    queue = Queue(topic, url, keep_results=True, outbox_table=outbox_table)
    with psycopg.connect(postgres) as db, working(queue, lambda job: job.data):
        id = queue.add(7, transaction=db).id
        with pytest.raises(RuntimeError, match="commit before"):
            queue.result(id, transaction=db)
        with pytest.raises(ValueError, match="covers the outbox too"):
            queue.cancel(id, running=True)
        db.commit()
        for wait in (queue.result, queue.watch):
            with pytest.raises(ValueError, match="pass a connection as transaction="):
                wait(id)
        assert queue.result(id, transaction=db) == 7


def test_django_reads_results(site):
    assert "keep_results" in site.run("""
        assert not backend.supports_get_result
        try:
            backend.get_result("a")
        except NotImplementedError as error:
            print(error)
    """)
    site.options |= {"keep_results": True, "attempts": 2, "retry": "10ms"}
    worker = site.worker()
    site.run("""
        import tsq
        def ended(result):
            list(backend.queue().watch(result.id))
            result.refresh()
            return result
        later = job_options(answer, id="later").enqueue(False)
        assert ended(later).return_value is False and later.attempts == 1 and later.finished_at
        again = asyncio.run(answer.aget_result("later"))
        asyncio.run(again.arefresh())
        assert (again.args, again.return_value) == ([False], False)
        (error,) = ended(answer.enqueue("raise")).errors
        assert error.exception_class is KeyError and "in answer" in error.traceback
        invalid = ended(echo.enqueue("an object"))
        assert (invalid.status, invalid.errors[0].exception_class) == ("FAILED", tsq.ResultError)
        slow = answer.enqueue("sleep")
        next(job for job in backend.queue().watch(slow.id) if job.progress == "asleep")
        assert answer.get_result(slow.id).status == "RUNNING"
        assert backend.queue().cancel(slow.id, running=True) == "stopping"
        assert "cancelled" in ended(slow).errors[0].traceback
        late = answer.enqueue("commit")
        next(job for job in backend.queue().watch(late.id) if job.progress)
        assert backend.queue().cancel(late.id, running=True) == "stopping"
        assert ended(late).return_value == "commit"
        partial = answer.enqueue("partial")
        next(job for job in backend.queue().watch(partial.id) if job.progress)
        assert backend.queue().cancel(partial.id, running=True) == "stopping"
        assert ended(partial).status == "FAILED"
        try:
            backend.get_result("none")
        except Exception as error:
            assert type(error).__name__ == "TaskResultDoesNotExist"
        else:
            assert False
    """)
    statuses = worker.printed(r"answer is (\w+)", 6)
    assert statuses[1:] == ["READY", "FAILED", "FAILED", statuses[0], "FAILED"]


def test_a_django_task_that_has_finished_without_a_result_is_successful(site, url):
    site.options["keep_results"] = True
    site.run("job_options(answer, id='a').enqueue(1)")
    # A plain consumer finishes the job and sends no result.
    target = f"topic={site.queue.name}&channel=workers"
    with urlopen(f"{url}/receive?{target}", b"") as response:
        (message,) = json.load(response)["messages"]
    urlopen(f"{url}/finish?token={quote(message['token'])}", b"").close()
    assert "no_result" in site.run("""
        import tsq
        result = backend.get_result("a")
        result.refresh()
        assert result.is_finished and result.status != "FAILED" and not result.errors
        try:
            result.return_value
        except tsq.ResultError as error:
            print(error.reason)
    """)


def test_with_an_outbox_a_stop_waits_for_the_commit(site, postgres, outbox_table):
    site.use_postgres(postgres)
    site.options |= {"keep_results": True, "outbox_table": outbox_table}
    site.worker()
    site.run("""
        from django.db import transaction
        queue = backend.queue()
        id = answer.enqueue("sleep").id
        next(job for job in queue.watch(id) if job.progress == "asleep")
        with transaction.atomic():
            assert queue.cancel(id, running=True) == "on_commit"
            transaction.set_rollback(True)
        assert (queue.find(id).state, queue.find(id).stopping) == ("running", False)
        with transaction.atomic():
            assert queue.cancel(id, running=True) == "on_commit"
            assert queue.cancel("none", running=True) is False
        assert list(queue.watch(id))[-1].state == "cancelled"
    """)


def test_a_progress_that_is_too_large_is_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    job = Job(1)
    for size in (4094, 4095, 5000):
        job.update_progress("x" * size)
    assert ["the limit is 4096" in one.getMessage() for one in caplog.records] == [True]
