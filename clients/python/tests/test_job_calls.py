"""What only Python has of the calls about jobs. interop/libraries/job-calls has their outcomes."""

import asyncio
import gc
import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext

import pytest
from support import reaches, working

from tsq import AsyncQueue, Client, Queue, RefusedError, Reject, UnavailableError
from tsq._http.node import Node
from tsq.testing import FakeServer


class Requests(list):
    """The ids of the calls in each request to `/calls`. `respond` may stand in for nsqd."""

    async def respond(self, ids, waiter):
        return None


@pytest.fixture
def requests(monkeypatch):
    sent, send = Requests(), Node._request

    async def watch(node, method, path, waiter, query, body, worker):
        if path == "/calls":
            sent.append(ids := [call.get("id") for call in json.loads(body)["calls"]])
            if (replies := await sent.respond(ids, waiter)) is not None:
                return json.dumps({"replies": replies}).encode()
        return await send(node, method, path, waiter, query, body, worker)

    monkeypatch.setattr(Node, "_request", watch)
    return sent


@pytest.fixture
def together(topic, url, requests):
    """Makes calls at the same time, on a queue that has the jobs `a`, `b` and `c`."""

    async def main(calls):
        queue = AsyncQueue(topic, url, settings={"max_delay": "1h"})
        for id in "abc":
            await queue.add(id, id=id)
        return await asyncio.gather(*calls(queue), return_exceptions=True)

    return lambda calls: asyncio.run(main(calls))


@pytest.mark.parametrize(
    "id",
    ["17", "1.50", "a,b", " a ", "a+b&c=%20#", '"\\u0041', "é😀\n", "0123456789abcdef", "é" * 128],
)
def test_every_call_finds_an_id_that_add_accepts(topic, url, id):
    queue = Queue(topic, url)
    queue.add(1, id=id, delay=60)
    assert queue.find(id).id == id
    assert (queue.update(id, data=2), queue.promote(id)) == ("updated", "promoted")
    assert queue.cancel(id)


def test_calls_of_one_kind_share_a_request(together, requests):
    def calls(queue):
        return [*map(queue.find, "abx"), *map(queue.cancel, "cyz")]

    a, b, *others = together(calls)
    assert [a.data, b.data, *others] == ["a", "b", None, True, False, False]
    assert sorted(requests) == [["a"], ["b", "x"], ["c"], ["y", "z"]]


def test_a_refused_call_fails_alone(together, requests):
    def calls(queue):
        return [queue.cancel("a"), queue.add(1, id="b", delay="2h", replace=True), queue.drop("c")]

    first, refused, last = together(calls)
    assert [first, type(refused), last] == [True, RefusedError, "waiting"]
    assert requests == [["a"], ["b", "c"]]


def test_calls_go_on_alone_if_their_request_is_refused(together, requests):
    async def limit_size(ids, _):
        if len(ids) > 1:
            raise RefusedError("HTTP_413", "too large")

    requests.respond = limit_size
    assert [job.data for job in together(lambda queue: map(queue.find, "abc"))] == list("abc")


def test_slow_calls_are_sent_again_apart_from_the_others(together, requests):
    async def put_off(ids, _):
        if ids == ["x", "b"]:
            return [{"outcome": "absent", "result": "not_found"}, {"outcome": "again"}]
        return None

    requests.respond = put_off
    _, missing, slow = together(lambda queue: map(queue.find, "axb"))
    assert (missing, slow.data, requests) == (None, "b", [["a"], ["x", "b"], ["b"]])


def test_a_call_outlives_the_caller_that_was_sending_it(together, requests):
    async def cancel_the_sender(ids, _):
        if len(ids) > 1:
            asyncio.current_task().cancel()
            await asyncio.sleep(0)

    requests.respond = cancel_the_sender
    _, sender, passenger = together(lambda queue: map(queue.find, "abc"))
    assert (type(sender), passenger.data) == (asyncio.CancelledError, "c")


def test_a_call_keeps_its_deadline_in_another_queues_request(topic, url, requests):
    async def main():
        patient, hurried = AsyncQueue(topic, url), AsyncQueue(topic, url, timeout=1)
        await asyncio.gather(patient.declare(), hurried.declare())
        has_failed = asyncio.Event()

        async def hold(ids, _):
            if ids != ["lone"]:
                await has_failed.wait()

        requests.respond = hold
        held = [asyncio.create_task(patient.find(id)) for id in "ab"]
        failing = asyncio.create_task(hurried.find("c"))
        await asyncio.sleep(0.05)
        assert await patient.find("lone") is None  # The held requests do not delay it.
        with pytest.raises(UnavailableError, match="TIMEOUT"):
            await failing
        has_failed.set()
        assert await asyncio.gather(*held) == [None, None]

    asyncio.run(main())
    assert requests == [["a"], ["b", "c"], ["lone"]]


def test_each_thread_gets_its_own_reply(queue, requests):
    ids = [queue.add(number).id for number in range(16)]
    start = threading.Barrier(len(ids))

    def find_often(id):
        start.wait()
        return {queue.find(id).data for _ in range(50)}

    with ThreadPoolExecutor(len(ids)) as pool:
        assert list(pool.map(find_often, ids)) == [{number} for number in range(16)]
    assert sum(map(len, requests)) >= 800 > len(requests)


def test_queues_share_connections_until_the_last_is_closed(topic, url):
    gc.collect()
    before = len(os.listdir("/dev/fd"))
    first, *others = queues = [Queue(f"{topic}{number}", url) for number in range(20)]
    assert [queue.find("a") for queue in queues] == [None] * 20
    for queue in others:
        queue.close()
    assert len(os.listdir("/dev/fd")) == before + 1
    first.close()
    assert len(os.listdir("/dev/fd")) == before


def test_concurrent_updates_lose_no_change(together):
    async def update_and_find(queue):
        await asyncio.gather(
            queue.update("a", data=None), queue.update("a", priority=3), queue.update("a", delay=60)
        )
        return await queue.find("a")

    (job,) = together(lambda queue: [update_and_find(queue)])
    assert (job.data, job.priority, job.state) == (None, 3, "delayed")


def test_an_update_keeps_the_bytes_and_headers_of_another_client(queue, url):
    queue.declare()
    Client(url).publish(queue.name, b"\xff", id="a", headers={"order": "Zoë"})
    assert queue.update("a", priority=1)
    seen, stop = [], threading.Event()
    Client(url).consume(
        queue.name, "workers", lambda one: seen.append(one) or stop.set(), stop=stop
    )
    assert (seen[0].body, seen[0].user_headers) == (b"\xff", {"order": "Zoë"})


@pytest.mark.parametrize("is_fake", [True, False])
def test_a_fake_server_answers_as_nsqd_does(topic, url, is_fake):
    queue = Queue(topic, url, lease=5, settings={"keep_finished": "1h"})
    seen = []

    def handle(job):
        if job.id == "follow":
            queue.add("next", id="follow", replace="after")
            found = queue.find("follow")
            seen.extend([found.state, found.running.data, queue.cancel("follow")])
        elif job.data == "bad":
            raise Reject

    with FakeServer() if is_fake else nullcontext() as server:
        for id, data in ("retry", "bad"), ("drop", "bad"), ("follow", "first"), ("done", 1):
            queue.add(data, id=id)
        queue.add({"to": "ann"}, id="later", delay=60, name="mail")
        if is_fake:
            server.run(topic, handle)
        else:
            with working(queue, handle):
                reaches(queue, "done", "finished")
        assert seen == ["delayed", "first", False]
        assert [job.id for job in queue.list("dead").jobs] == ["retry", "drop"]

        refused = [queue.promote("drop"), queue.retry("later"), queue.update("none", data=1)]
        assert refused == ["dead", "delayed", "not_found"] and not any(refused)
        assert queue.update("later", priority=2) == "updated"
        (later,) = queue.list(where="json:/to=ann", name="mail").jobs
        assert (later.state, later.priority) == ("delayed", 2)
        made = [queue.promote("later"), queue.retry("retry"), queue.rerun("done")]
        assert made == ["promoted", "retried", "added"] and all(made)
        assert queue.drop("drop") == "dropped"

        first = queue.list(limit=2)
        last = queue.list(limit=2, after=first.next)
        assert [job.id for job in first.jobs + last.jobs] == ["later", "retry", "done"]
        queue.pause()
        counts = queue.counts()
        assert (counts.waiting, counts.dead, counts.paused, last.next) == (3, 0, True, None)
        assert (
            queue.is_paused() and queue.records_since() == queue.list("finished").jobs[-1].finished
        )


@pytest.mark.parametrize("is_fake", [True, False])
def test_reuse_id_frees_the_id_of_a_job_that_has_ended(queue, is_fake):
    with FakeServer() if is_fake else nullcontext() as server:
        queue.add(1, id="a")
        if is_fake:
            server.run(queue.name, lambda job: None)
        else:
            with working(queue, lambda job: None):
                reaches(queue, "a", "finished")
        statuses = [queue.add(1, id="a", reuse_id=one).status for one in (False, True, True)]
        assert statuses == ["duplicate", "added", "duplicate"]
        with pytest.raises(ValueError, match="reuse_id needs an id"):
            queue.add(3, reuse_id=True)
