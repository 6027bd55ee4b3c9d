"""What is particular to Python's workers. `interop/libraries` has the rules of all languages."""

import os
import signal
import threading
import time
from contextlib import asynccontextmanager

import psycopg
import pytest
from support import Nsqd, get, is_running, reaches, until, working

from tsq import NewJob, Postpone, Queue, Reject
from tsq._models import read_job
from tsq._worker.lease import Lease
from tsq._worker.leases import Leases

KINDS = pytest.mark.parametrize(
    ("prefix", "processes"), [("", False), ("async ", False), ("", True), ("async ", True)]
)


@KINDS
def test_each_job_has_its_own_context_within_the_hook(queue, script, prefix, processes):
    queue.add_bulk([NewJob("ann"), NewJob(None)])
    worker = script(f"""
        import contextlib, contextvars, logging, sentry_sdk
        from sentry_sdk.integrations.logging import LoggingIntegration
        sentry_sdk.init(
            dsn="",
            before_send=lambda event, _: print("> filed under", event.get("user")),
            integrations=[LoggingIntegration(event_level=logging.ERROR)],
            auto_enabling_integrations=False,
        )
        sentry_sdk.set_tag("role", "worker")
        user = contextvars.ContextVar("user", default=None)
        @contextlib.contextmanager
        def around(job):
            say("> before", user.get())
            try:
                yield
            finally:
                say("> after", user.get())
        {prefix}def handle(job):
            if job.data:
                user.set(job.data)
                sentry_sdk.set_user(dict(id=job.data))
            raise ValueError
        queue.work(handle, around=around, processes={processes})
    """)
    assert worker.printed("(?m)^> (.*)", 6) == [
        *["before None", "after ann", "filed under {'id': 'ann'}"],
        *["before None", "after None", "filed under None"],
    ]
    worker.stop()


@KINDS
def test_a_shutdown_is_seen_and_gives_jobs_back_at_its_deadline(queue, script, prefix, processes):
    queue.add_bulk([NewJob(0, id="short"), NewJob(600, id="long")])
    sleep = "await asyncio.sleep" if prefix else "time.sleep"
    worker = script(f"""
        {prefix}def handle(job):
            say("begun in", os.getpid())
            while not job.stopping:
                {sleep}(0.01)
            try:
                {sleep}(job.data)
            finally:
                say(job.id, "cleans up")
        queue.work(handle, concurrency=2, shutdown_timeout=2, processes={processes})
    """)
    pids = set(map(int, worker.printed(r"begun in (\d+)", 2)))
    for pid in pids - {worker.pid}:
        os.kill(pid, signal.SIGTERM)  # As systemd does.
    worker.stop()
    assert (queue.find("short").completed, queue.find("long").state) == (True, "waiting")
    assert ("long cleans up" in worker.output) == bool(prefix or processes)
    assert not any(map(is_running, pids))


@pytest.mark.parametrize("processes", [False, True])
def test_a_job_that_holds_the_gil_keeps_its_lease(queue, script, processes):
    queue.add(1, id="a")
    worker = script(f"""
        def handle(job):
            say("begun")
            ctypes.PyDLL(None).sleep(6)
            time.sleep(0.2)
            say("lost", job.lease_lost)
        queue.work(handle, processes={processes})
    """)
    reaches(queue, "a", "finished")
    worker.stop()
    assert worker.output == "begun\nlost False\n"


def test_a_hung_child_is_killed_with_its_subprocess(queue, url, script):
    Queue(queue.name, url, settings={"max_run_time": 2}).declare()
    queue.add_bulk([NewJob(True, id="hung"), NewJob(False, id="next")])
    worker = script("""
        def handle(job):
            if job.data:
                say("pids", os.getpid(), subprocess.Popen(["sleep", "100"]).pid)
                signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
                ctypes.PyDLL(None).sleep(100)
        queue.work(handle, processes=True)
    """)
    assert "max_run_time" in reaches(queue, "hung", "dead").error
    reaches(queue, "next", "finished")
    until(lambda: not any(map(is_running, worker.printed(r"pids (\d+) (\d+)")[0])))
    worker.stop()


def test_the_death_of_a_child_fails_only_its_own_job(queue, script):
    queue.add_bulk([NewJob(1, id="neighbour"), NewJob(1, id="crash"), NewJob(1, id="idle")])
    worker = script("""
        def handle(job):
            say(job.id, "in", os.getpid())
            if job.id == "crash":
                os.kill(os.getpid(), 9)
            while job.id == "neighbour" and not job.stopping:
                time.sleep(0.01)
        queue.work(handle, concurrency=2, processes=True)
    """)
    assert "killed by signal 9" in reaches(queue, "crash", "dead").error
    reaches(queue, "idle", "finished")
    os.kill(pid := int(worker.printed(r"idle in (\d+)")[0]), signal.SIGKILL)
    until(lambda: not is_running(pid))
    reaches(queue, queue.add(1).id, "finished")
    worker.stop()
    assert queue.find("neighbour").completed
    assert worker.output.count("neighbour in") == 1


@pytest.mark.parametrize("processes", [False, True])
def test_no_process_outlives_a_killed_worker(queue, script, processes):
    queue.add(1)
    worker = script(f"""
        worker = os.getpid()
        def handle(job):
            helpers = subprocess.check_output(["pgrep", "-P", str(worker)], text=True)
            say("pids", os.getpid(), *helpers.split())
            ctypes.PyDLL(None).sleep(100)
        queue.work(handle, processes={processes})
    """)
    pids = worker.printed("pids (.*)")[0].split()
    assert len(pids) == 2
    worker.kill()
    until(lambda: not any(map(is_running, pids)))


def test_a_child_has_no_terminal_and_is_replaced_after_its_jobs(queue, script):
    queue.add_bulk([NewJob(1)] * 5)
    worker = script("""
        handle = lambda job: say("session", os.getsid(0))
        queue.work(handle, processes=True, max_jobs_per_child=2)
    """)
    sessions = worker.printed(r"session (\d+)", 5)
    assert [sessions.index(one) for one in sessions] == [0, 0, 2, 2, 4]
    worker.stop()


def test_the_attempts_of_a_job_count_even_if_its_producer_never_reaches_nsqd(
    url, listener_url, topic, postgres, outbox_table
):
    queue = Queue(topic, url, retry=0.01)
    queue.declare()
    producer = Queue(topic, listener_url, lease=1, outbox_table=outbox_table)
    with psycopg.connect(postgres) as db:
        producer.add(1, id="a", attempts=1, transaction=db)
    with working(queue, lambda job: 1 / 0):
        assert reaches(queue, "a", "dead").attempts == 1


def test_a_hung_thread_is_replaced_and_ends_with_its_handler(url, topic):
    queue = Queue(topic, url, attempts=1, lease=5, settings={"max_run_time": 1})
    queue.add_bulk([NewJob(1, id="hung", name="hang"), NewJob(1, id="next", name="pass")])
    release, threads = threading.Event(), []

    def hang(job):
        threads.append(threading.current_thread())
        release.wait()

    with working(queue, {"hang": hang, "pass": lambda job: None}):
        reaches(queue, "next", "finished")
        release.set()
        threads[0].join()
    assert queue.find("hung").state == "dead"


def test_a_job_that_a_blocked_loop_cannot_start_uses_no_attempt(url, topic):
    queue = Queue(topic, url, attempts=1, lease=5, settings={"max_run_time": 1})
    queue.add_bulk([NewJob(1.5, id="blocking"), NewJob(0, id="next")])

    async def handle(job):
        time.sleep(job.data)

    with working(queue, handle, concurrency=2):
        reaches(queue, "next", "finished")


def test_a_postponement_that_nsqd_refuses_is_a_failure(queue):
    def handle(job):
        raise Postpone(1e11)

    with working(queue, handle):
        assert "INVALID_ARG_DELAY" in reaches(queue, queue.add(1).id, "dead").error


def test_the_log_escapes_ids_and_names(queue, caplog):
    text = "a\x1b[31m\n\u2028b"
    queue.add_bulk([NewJob(1, name=text, id="unknown"), NewJob(1, id=text, name="known")])
    with working(queue, {"known": lambda job: 1 / 0}):
        reaches(queue, text, "dead")
    assert queue.find("unknown").state in ("waiting", "delayed")
    assert "no handler" in caplog.text and "has failed" in caplog.text
    assert all(message.isprintable() for message in caplog.messages)


@pytest.mark.parametrize(("outage", "is_told"), [(60, False), (75, True)])
def test_a_handler_continues_for_a_whole_minute_while_nsqd_is_down(listener_url, outage, is_told):
    transport = Queue("q", listener_url)._transport
    leases = Leases(transport, "q", "worker", threading.Condition(), print, print)
    renewed_at = -transport.interval
    lease = Lease(
        {}, transport.nodes[0], renewed_at, renewed_at, failed_at=outage, node_down_at=outage
    )
    assert leases.is_in_doubt(lease, outage) == is_told


@pytest.mark.parametrize("processes", [False, True])
def test_a_hangup_lets_the_running_job_end(queue, script, processes):
    added = queue.add(1)
    worker = script(f"""
        def handle(job):
            say("running in", os.getpid())
            while not job.stopping:
                time.sleep(0.01)
        signal.signal(signal.SIGHUP, signal.SIG_DFL)
        queue.work(handle, processes={processes})
    """)
    for pid in int(worker.printed(r"running in (\d+)\n")[0]), worker.pid:
        os.kill(pid, signal.SIGHUP)
    assert (worker.wait(), queue.find(added.id).completed) == (0, True)


@KINDS
def test_a_job_sees_what_the_program_has_set_up(queue, script, prefix, processes):
    queue.add_bulk([NewJob(1), NewJob(1)])
    worker = script(f"""
        import contextvars, decimal
        site = contextvars.ContextVar("site")
        site.set("shop")
        decimal.getcontext().prec = 5
        {prefix}def handle(job):
            say(">", site.get(), decimal.getcontext().prec)
            site.set("other")
            decimal.getcontext().prec = 6
        queue.work(handle, processes={processes})
    """)
    assert worker.printed("> (.*)\n", 2) == ["shop 5"] * 2


def test_a_signal_to_all_processes_costs_a_job_with_a_subprocess_no_attempt(queue, script):
    added = queue.add(1)
    worker = script("""
        def handle(job):
            subprocess.run(["sh", "-c", "echo pids $PPID $$; exec sleep 600"], check=True)
        queue.work(handle, processes=True)
    """)
    for pid in worker.pid, *worker.printed(r"pids (\d+) (\d+)\n")[0]:
        os.kill(int(pid), signal.SIGTERM)  # As systemd does by default.
    assert (worker.wait(), queue.find(added.id).state) == (0, "waiting")
    assert "KillMode=mixed" in worker.output


@pytest.mark.parametrize(
    "work",
    [
        "queue.work(handle)",
        "queue.work(handle_async)",
        "asyncio.run(tsq.AsyncQueue(topic, url).work(handle_async))",
    ],
)
def test_a_signal_that_does_not_wake_the_main_thread_stops_the_worker(
    queue, topic, url, script, work
):
    queue.add(1, id="a")
    worker = script(f"""
        import threading
        topic, url = {topic!r}, {url!r}
        def signal_this_thread():
            while not queue.find("a").completed:
                time.sleep(0.01)
            signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
        def handle(job):
            threading.Thread(target=signal_this_thread).start()
        async def handle_async(job):
            handle(job)
        {work}
    """)
    assert worker.wait(60) == 0, worker.output


def test_a_worker_below_another_says_why_it_starts_late(queue, script):
    queue.add(1)
    worker = script("""
        queue.work(lambda job: say("running"))
        queue.work(lambda job: None)
    """)
    worker.printed("running")
    assert "blocks" not in worker.output
    worker.terminate()
    worker.printed("starts only now")


@pytest.mark.parametrize("is_first_process", [False, True])
def test_a_second_signal_ends_the_worker(queue, script, is_first_process):
    queue.add(1)
    worker = script(f"""
        if {is_first_process}:  # The kernel drops its signals unless it has a handler for them.
            signal.raise_signal = lambda number: None
        def handle(job):
            say("running")
            while not job.stopping:
                time.sleep(0.01)
            say("stopping")
            time.sleep(600)
        queue.work(handle)
    """)
    for line in "running", "stopping":
        worker.printed(line)
        worker.terminate()
    assert worker.wait() == (128 + signal.SIGTERM if is_first_process else -signal.SIGTERM)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_postponement_by_zero_or_a_returned_one_runs_the_job_again_at_once(url, topic, is_async):
    queue, attempts = Queue(topic, url, attempts=2, retry="1h"), []

    def handle(job):
        attempts.append(job.attempts)
        if len(attempts) == 1:
            raise Postpone(0)
        return Postpone(0) if len(attempts) == 2 else Reject("enough")

    async def handle_async(job):
        return handle(job)

    with working(queue, handle_async if is_async else handle):
        assert "enough" in reaches(queue, queue.add(1).id, "dead").error
    assert attempts == [1, 1, 1]


def test_a_handler_that_cannot_work_is_refused_at_the_start(listener_url):
    @asynccontextmanager
    async def around(job):
        yield

    queue = Queue("q", listener_url)
    for handler, options, message in (
        (lambda: None, {}, "handler must take one argument"),
        ({"a": lambda job, done: None}, {}, "the handler for 'a' must take one argument"),
        (print, {"around": lambda: None}, "around must take one argument"),
        (print, {"around": around}, "needs async def handlers"),
        (print, {"stop": True, "processes": True}, "stop must be an event"),
    ):
        with pytest.raises(TypeError, match=message):
            queue.work(handler, **options)


def test_a_worker_goes_on_while_nsqd_cannot_save_and_no_confirmed_job_returns(tmp_path, caplog):
    folder = tmp_path / "data"
    folder.mkdir()
    runs = []
    with Nsqd(folder) as nsqd, Queue("q", nsqd.url) as queue:
        queue.add_bulk([NewJob(number) for number in range(103)])
        (checkpoint,) = folder.glob("topics/q/*.channel")
        # A checkpoint is first written under one of these names.
        obstacles = [checkpoint.with_name(checkpoint.name + end) for end in (".tmp", ".new.tmp")]
        for obstacle in obstacles:
            obstacle.mkdir()
        with working(queue, runs.append):
            until(lambda: caplog.text.count("cannot save") == 3)
            for obstacle in obstacles:
                obstacle.rmdir()
        nsqd.kill()
        nsqd.wait()
    assert (len(runs), caplog.text.count("may run again")) == (103, 3)
    nsqd.log.unlink()  # It has the address of the first process.
    with Nsqd(folder) as nsqd:
        (channel,) = get(f"{nsqd.url}/stats?format=json&topic=q")["topics"][0]["channels"]
    assert (channel["depth"], channel["in_flight_count"]) == (0, 0)


def test_a_body_may_have_a_byte_order_mark():
    received = {"id": "1", "attempts": 1, "headers": {}, "published_ms": 0}
    assert read_job({**received, "body": '\ufeff{"to":"ann"}'}).data == {"to": "ann"}
