"""What people assign, return, forget or call in the wrong order, who know another library."""

import asyncio
import copy
import multiprocessing
import pickle
import subprocess
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import timedelta
from functools import partial, wraps

import pytest
from support import reaches, until, working

from tsq import (
    AsyncClient,
    AsyncQueue,
    Client,
    Job,
    Message,
    NewJob,
    Postpone,
    Queue,
    Schedule,
)
from tsq.testing import FakeServer

HOURLY = Schedule(1, every="1h")


@pytest.fixture
def server():
    with FakeServer() as server:
        yield server


def said(caplog, advice):
    return [advice in message for message in caplog.messages]


@pytest.mark.parametrize(
    ("create", "name", "advice"),
    [
        (partial(Queue, "mail"), "attempts", "give attempts= to Queue()"),
        (partial(Queue, "mail"), "atempts", "in Queue(), write attempts="),
        (partial(Queue, "mail"), "name", "give name= to Queue()"),
        (partial(Queue, "mail"), "concurrency", "Queue.work()"),
        (partial(Queue, "mail"), "default_timeout", 'settings={"max_run_time"'),
        (partial(Queue, "mail"), "task_always_eager", "FakeServer"),
        (partial(AsyncQueue, "mail"), "beat_schedule", "in AsyncQueue(), write schedules="),
        (Client, "password", "in Client(), write secret="),
        (AsyncClient, "url", "give url= to AsyncClient()"),
        (partial(Job, 1, published_ms=1), "attempts", "give attempts= and retry="),
        (partial(Job, 1, published_ms=1), "timeout", "max_run_time="),
        (partial(Job, 1, published_ms=1), "result", "keep_results=True"),
    ],
)
def test_an_assigned_option_is_kept_and_reported_once(caplog, create, name, advice):
    target = create()
    for value in 1, 2:
        setattr(target, name, value)
    assert (getattr(target, name), said(caplog, advice)) == (2, [True])


def test_a_program_may_keep_its_own_values(server, caplog):
    class Mail(Queue):
        attempts = 3

        def __init__(self):
            self.url = "its own"
            super().__init__("mail", attempts=self.attempts)

    def handle(job):
        job.data, job.customer = 2, "ann"

    (queue := Mail()).owner = "shop"
    Job(1).attempts = 3
    queue.add(1)
    server.run("mail", handle)
    assert caplog.messages == []


def test_an_option_in_a_place_that_nothing_reads_is_reported(server, caplog):
    class Mail(Queue):
        max_retries = 3

    job, schedule, schedules = NewJob(1), Schedule(1, every=5), {}
    job.countdown = schedule.tz = 5
    Mail("mail", schedules={"a": schedule}).add_bulk([job])
    queue = Queue("mail", schedules=schedules)
    schedules["late"] = HOURLY
    queue.declare()
    advice = ["write attempts=", "write zone=", "write delay=", "added later"]
    assert all(one in message for one, message in zip(advice, caplog.messages, strict=True))


def test_a_job_ends_with_the_thread_that_its_handler_returns(server):
    ended = []

    def handle(job):
        (thread := threading.Timer(0.05, ended.append, [job.data])).start()
        return thread

    Queue("mail").add(1)
    server.run("mail", handle)
    assert (server.jobs("mail"), ended) == ([], [1])


def test_a_job_fails_with_the_process_that_its_handler_returns(server):
    id = (queue := Queue("mail")).add(1).id
    with pytest.raises(ChildProcessError, match="exited with 3"):
        server.run("mail", lambda job: subprocess.Popen(["sh", "-c", "exit 3"]))
    assert queue.find(id).state == "waiting"


@pytest.mark.parametrize("result", [True, 0, "sent", [], [False], {"a": 1}])
def test_an_ordinary_result_is_not(server, caplog, result):
    Queue("mail").add(1)
    server.run("mail", lambda job: result)
    assert caplog.messages == []


@pytest.mark.parametrize(
    ("result", "error"),
    [
        (False, "returned False"),
        (KeyError("down"), "KeyError: 'down'"),
        (KeyError, "KeyError"),
        (["sent", KeyError("down")], "KeyError: 'down'"),
        (said, "call that"),
        (map(print, []), "for loop"),
        (NewJob(2), "call add()"),
        (threading.Thread(), "nothing starts"),
        (multiprocessing.Process(), "nothing starts"),
    ],
)
@pytest.mark.parametrize("is_async", [False, True])
def test_a_result_that_stands_for_a_failure_fails_the_attempt(server, result, error, is_async):
    async def handle(job):
        return result

    id = (queue := Queue("mail")).add(1).id
    with pytest.raises((KeyError, TypeError, ValueError)):
        server.run("mail", handle if is_async else lambda job: result)
    assert queue.find(id).state == "waiting" and error in queue.find(id).error


@pytest.mark.parametrize("kind", ["coroutines", "dict", "tasks", "task", "futures"])
@pytest.mark.parametrize("fails", [False, True])
def test_the_work_that_a_handler_returns_is_awaited(queue, kind, fails):
    ended = []

    async def send(seconds):
        await asyncio.sleep(seconds)
        ended.append(seconds)
        if fails:
            raise KeyError(seconds)

    async def tasks(job):
        return tuple(asyncio.create_task(send(one)) for one in job.data)

    async def task(job):
        return asyncio.gather(*map(send, job.data), return_exceptions=True)

    handlers = {
        "coroutines": lambda job: [send(one) for one in job.data],
        "dict": lambda job: {"sent": [send(one) for one in job.data]},
        "tasks": tasks,
        "task": task,
        "futures": lambda job: [pool.submit(asyncio.run, send(one)) for one in job.data],
    }
    with ThreadPoolExecutor() as pool, working(queue, handlers[kind]):
        found = reaches(queue, queue.add([0, 0.2]).id, "dead" if fails else "finished")
        assert (sorted(ended), found.error) == ([0, 0.2], "KeyError: 0" if fails else None)


def test_a_response_that_is_caught_fails_the_attempt(server):
    def handle(job):
        with suppress(Exception):
            raise Postpone(5)

    id = (queue := Queue("mail")).add(1).id
    with pytest.raises(ValueError, match="raise it"):
        server.run("mail", handle)
    assert queue.find(id).state == "waiting"


def test_a_function_that_needs_an_event_loop_gets_advice(queue, caplog):
    with working(queue, lambda job: asyncio.get_running_loop()):
        reaches(queue, queue.add(1).id, "dead")
    assert "async def" in caplog.messages[-1]


@pytest.mark.parametrize(
    ("name", "id", "count"), [("mail", "a", 1), ("mail", "b", 0), ("sms", "a", 0)]
)
def test_a_job_that_adds_its_own_id_learns_of_replace(server, caplog, name, id, count):
    async def handle(job):
        assert (await AsyncQueue(name).add(1, id=id)).duplicate

    Queue("mail").add(1, id="a")
    Queue(name).add(1, id=id, delay=60)
    asyncio.run(server.run_async("mail", handle))
    assert said(caplog, "replace=True") == [True] * count


def test_a_cancellation_of_what_is_no_waiting_job_gets_advice(server, caplog):
    queue = Queue("mail", schedules={"clean": HOURLY})
    assert not queue.cancel("other") and not queue.cancel("clean")
    assert said(caplog, "schedules=") == [True]
    queue.add(1)
    server.run("mail", lambda job: queue.cancel(job.id) or None)
    assert said(caplog, "running job") == [False, True]


def test_closing_warns_only_while_a_worker_goes_on(queue, caplog):
    with working(queue, lambda job: None) as stop:
        reaches(queue, queue.add(1).id, "finished")
        stop.set()
        queue.close()
    queue.close()
    assert caplog.messages == []
    with working(queue, lambda job: None):
        reaches(queue, queue.add(1).id, "finished")
        queue.close()
    assert said(caplog, "stop=") == [True]


@pytest.mark.parametrize("cancels_first", [False, True])
def test_closing_an_asynchronous_client(url, topic, caplog, cancels_first):
    async def main():
        received = asyncio.Event()

        async def handle(message):
            received.set()

        async with AsyncClient(url) as client:
            await client.publish(topic, "a")
            worker = asyncio.create_task(client.consume(topic, "audit", handle, signals=False))
            await received.wait()
            if cancels_first:
                worker.cancel()
        worker.cancel()
        await asyncio.wait([worker])

    asyncio.run(main())
    assert said(caplog, "stop=") == ([] if cancels_first else [True])


@pytest.mark.parametrize(
    ("rest", "count"),
    [
        ("", 1),
        ("del own; import gc; gc.collect(); os._exit(0)", 1),
        ("own.add(1)", 0),
        ("own.declare()", 0),
    ],
)
def test_schedules_that_are_never_declared_are_reported(script, url, rest, count):
    program = script(f"""
        unused = tsq.Queue("web", {url!r}, attempts=3, schedules={{}})
        own = tsq.Queue(queue.name, {url!r}, schedules={{"a": tsq.Schedule(1, every="1h")}})
        {rest}
    """)
    assert (program.wait(60), program.output.count("declare()")) == (0, count)


def test_work_as_a_decorator_is_reported(server, caplog):
    def handle(job): ...

    for handler in handle, lambda job: None:
        with pytest.raises(RuntimeError, match="FakeServer"):
            Queue("mail").work(handler)
    assert caplog.messages == []
    with pytest.raises(RuntimeError, match="FakeServer"):

        @Queue("mail").work
        @(lambda inner: wraps(inner)(lambda job: inner(job)))
        def send(job): ...

    assert said(caplog, "work(send)") == [True]


@pytest.mark.parametrize(("handler", "count"), [({"clean": print}, 1), (print, 0)])
def test_the_key_of_a_schedule_does_not_name_its_jobs(server, caplog, handler, count):
    with pytest.raises(RuntimeError, match="FakeServer"):
        Queue("mail", schedules={"clean": HOURLY}).work(handler)
    assert said(caplog, "name=") == [True] * count


@pytest.mark.parametrize(
    ("guess", "advice"),
    [
        (len, "counts"),
        (lambda q: "a" in q, "find"),
        (lambda q: q.conf, "to Queue"),
        (lambda q: Queue.add(1), "instance"),
        (lambda q: q.add({"a": float("nan")}), "write None"),
        (lambda q: q.add(Job(1)), "job.data"),
        (lambda q: q.add(1, id="\udcff"), "id has a lone surrogate"),
        (lambda q: q.add(1, headers={"a": "\udcff"}), "headers has a lone surrogate"),
        (lambda q: q.work(lambda job: (yield)), "yield"),
        (lambda q: q.work(None), "without calling it"),
        (lambda q: q.work([print]), "name="),
    ],
)
def test_a_refusal_says_what_to_write(server, guess, advice):
    queue = Queue("mail")
    assert queue
    with pytest.raises((TypeError, ValueError, AttributeError), match=advice):
        guess(queue)


@pytest.mark.parametrize(
    ("data", "count"), [({2: "a"}, 1), ({"a": [{-1: 1}]}, 1), ({"2": "a"}, 0), ('{"2', 0)]
)
def test_a_number_as_a_key_is_reported(server, caplog, data, count):
    Queue("mail").add(data)
    assert said(caplog, "str(key)") == [True] * count


def test_a_negative_delay_means_now_and_any_text_arrives(queue):
    data, seen = ["é\\\udcff.txt"], []
    added = [queue.add(data, delay=-5), *queue.add_bulk([NewJob(data, delay=-timedelta(1))] * 2)]
    with working(queue, lambda job: seen.append(job.data)):
        until(lambda: len(seen) == 3)
    assert seen == [data] * 3
    assert all(str(uuid.UUID(one.id, version=4)) == one.id for one in added)


def test_queues_clients_and_running_jobs_can_be_pickled(queue, url, topic):
    queue.add(1)
    scheduled = Queue(f"{topic}2", url, schedules={"a": HOURLY})
    pickle.loads(pickle.dumps(scheduled)).declare()
    scheduled.declare()
    pickle.loads(pickle.dumps(queue)).add(2)
    copy.deepcopy(queue).add(3)
    (client := Client(url)).declare(f"{topic}3", "audit")
    pickle.loads(pickle.dumps(client)).publish(f"{topic}3", "a")
    seen = []
    with working(queue, lambda job: seen.append(pickle.loads(pickle.dumps(job)).data)):
        until(lambda: len(seen) == 3)
    assert seen == [1, 2, 3]


def test_only_the_random_id_of_a_publish_has_the_form_that_ranks_below_the_body(server):
    Client().publish("orders", 1)
    Client().publish("orders", 2, id="own")
    random, own = (message.id for message in server.messages("orders"))
    assert (uuid.UUID(random).version, random[-8:], own) == (8, "74737100", "own")


@pytest.mark.parametrize(
    ("retry", "warnings"), [([1, 30], [True]), ([5, 5], []), ((1, 30), []), ("1s..30s", [])]
)
def test_a_list_for_retry_is_not_taken_for_intervals_in_silence(server, caplog, retry, warnings):
    Queue("mail", retry=retry).add(1, retry=retry)
    assert said(caplog, "doubles up to") == warnings


def test_states_are_plain_strings_as_strict_serializers_need(server):
    added = (queue := Queue("mail")).add(1)
    assert (type(added.status), type(queue.find(added.id).state)) == (str, str)


def test_a_message_that_is_taken_for_its_body_says_what_to_write():
    with pytest.raises(TypeError, match=r"message.json\(\)\['type'\]"):
        Message(b'{"type": "paid"}')["type"]
