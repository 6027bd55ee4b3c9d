"""A job that reaches `max_run_time`, wherever its handler runs and whatever it does then."""

import os
import re
import sys
import time

import psycopg
import pytest
from sites import folder_of
from support import reaches, until, working

from tsq import Client, Queue

HANDLERS = {
    "sleeps": "def stuck(job): time.sleep(600)",
    "polls": "def stuck(job):\n    while not job.lease_lost: time.sleep(0.01)",
    "swallows": """def stuck(job):
    while True:
        try: time.sleep(600)
        except BaseException: pass""",
    "awaits": "async def stuck(job): await asyncio.get_running_loop().create_future()",
    "ignores its cancellation": """async def stuck(job):
    try: await asyncio.get_running_loop().create_future()
    except asyncio.CancelledError: await asyncio.sleep(600)""",
    "blocks its loop": "async def stuck(job): time.sleep(4)",
}
KILLED = ("swallows", "ignores its cancellation", "blocks its loop")


@pytest.mark.parametrize("processes", [False, True])
@pytest.mark.parametrize("kind", HANDLERS)
def test_it_is_reported_once_with_its_place(queue, script, kind, processes):
    queue.add(1, id="stuck", max_run_time=1)
    worker = script(f"""import contextlib, error_tracking, logging, sentry_sdk
logging.basicConfig()
{HANDLERS[kind]}
@contextlib.contextmanager
def around(job):
    sentry_sdk.set_user(dict(id="ann"))
    yield
queue.work(stuck, around=around, processes={processes})""")
    assert "max_run_time" in reaches(queue, "stuck", "dead").error
    worker.printed("> event")
    worker.stop()
    # Of a child that had to be killed, the worker has only the place as text.
    place = "None for None" if processes and kind in KILLED else "stuck for ann"
    assert re.findall("> event: (.*)", worker.output) == [f"TimeoutError in {place}"]
    assert re.findall("ERROR:tsq:.*: (.*)", worker.output) == [
        "stuck (attempt 1) has failed, and will not run again"
    ]
    assert "longer than max_run_time (1s)" in worker.output
    assert ", in stuck\n" in worker.output


def test_a_child_that_holds_the_gil_is_reported_by_the_worker(queue, script):
    queue.add(1, max_run_time=1)
    worker = script("""
        import error_tracking
        def handle(job):
            signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
            ctypes.PyDLL(None).sleep(100)
        queue.work(handle, processes=True)
    """)
    assert worker.printed(r"> event: (\w+)") == ["TimeoutError"]


@pytest.mark.parametrize("processes", [False, True])
def test_a_successor_waits_for_the_cleanup(queue, url, script, processes):
    queue.add("old", id="a", max_run_time=1)
    worker = script(f"""
        def handle(job):
            say("start", job.data)
            if job.data == "old":
                try:
                    queue.add("new", id="a", replace="after")
                    while not job.lease_lost: time.sleep(0.01)
                finally:
                    time.sleep(0.3)
                    say("end old")
        queue = tsq.Queue(queue.name, {url!r}, lease=600)
        queue.work(handle, concurrency=2, processes={processes})
    """)
    assert worker.printed("(?m)^(?:start|end) .*", 3) == ["start old", "end old", "start new"]


@pytest.mark.skipif(sys.platform != "linux", reason="needs prctl")
def test_orphans_are_reaped_although_the_first_process_does_not(queue, script):
    queue.add(1, max_run_time=2)
    worker = script("""
        ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # Orphans go to it, as to a container's first.
        own = subprocess.Popen(["sh", "-c", "exit 7"])
        def handle(job):
            shell = subprocess.run("setsid sleep 0.1 & echo orphan $!; exit 3", shell=True)
            say("status", shell.returncode)
            subprocess.run("sleep 600 & echo orphan $!; wait", shell=True)
        queue.work(handle, processes=True)
        say("status", own.wait())
    """)
    orphans = worker.printed(r"orphan (\d+)", 2)
    until(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in orphans))
    worker.stop()
    assert worker.printed(r"status (\d+)") == ["3", "7"]


def test_a_slow_report_is_not_cut_short(queue, script):
    queue.add(1, max_run_time=1)
    worker = script("""
        import logging
        class Mail(logging.Handler):
            def emit(self, record):
                say("mailing")
                time.sleep(2)
                say("mailed")
        logging.getLogger("tsq").addHandler(Mail(logging.ERROR))
        queue.work(lambda job: time.sleep(600), processes=True)
    """)
    worker.printed("mailed")
    worker.stop()
    assert worker.output == "mailing\nmailed\n"


def test_a_jobs_own_limit_may_be_longer_than_the_queues(url, topic, caplog):
    """Both are beyond the lease, so nsqd enforces them too."""
    queue = Queue(topic, url, attempts=1, lease=3, settings={"max_run_time": 3})
    queue.add(1, id="usual")
    queue.add(1, id="own", max_run_time=600)

    def handle(job):
        until(lambda: job.lease_lost or "has failed" in caplog.text)
        if job.id == "own":
            time.sleep(1)

    with working(queue, handle, concurrency=2):
        assert "max_run_time" in reaches(queue, "usual", "dead").error
        assert reaches(queue, "own", "finished").completed
    errors = [record.getMessage() for record in caplog.records if record.levelname == "ERROR"]
    assert errors == [f"{topic}: usual (attempt 1) has failed, and will not run again"]
    assert "may run again" not in caplog.text and "lease lost" not in caplog.text


def test_a_limit_that_nsqd_does_not_apply_draws_a_warning(queue, url, caplog):
    queue.declare()
    for id in "a", "b":
        Client(url).publish(queue.name, 1, id=id, headers={"##max_run_time": "soon"})
    with working(queue, lambda job: None):
        reaches(queue, "b", "finished")
    assert caplog.text.count("max_run_time has no effect") == 1


def test_the_query_of_any_psycopg2_connection_in_a_child_is_cancelled(queue, script, postgres):
    queue.add(1, max_run_time=2)
    worker = script(f"""
        import sys
        sys.path.append({str(folder_of("psycopg2"))!r})
        import psycopg2
        def handle(job):
            connection = psycopg2.connect({postgres!r})
            try:
                connection.cursor().execute("select pg_sleep(600)")
            finally:
                say("cleaned up", connection.get_backend_pid())
        queue.work(handle, processes=True)
    """)
    pid = int(worker.printed(r"cleaned up (\d+)")[0])
    with psycopg.connect(postgres, autocommit=True) as db:
        until(lambda: not db.execute("select from pg_stat_activity where pid = %s", [pid]).rowcount)
