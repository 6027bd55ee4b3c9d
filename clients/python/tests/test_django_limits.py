"""Tasks that the worker must end."""

import random
import re

import psycopg
import pytest
import sites
from support import reaches, until

site = sites.site


def worker_with_sentry(site, *flags):
    source = "import error_tracking, django.core.management as m; m.execute_from_command_line()"
    return site.python("-c", source, "tsq_worker", "--queues=default", *flags)


@pytest.mark.parametrize(
    ("name", "flags"),
    [
        ("sleep", []),
        ("sleep", ["--threads"]),
        ("hang", []),
        ("hang", ["--threads"]),
        ("stubborn", []),
    ],
)
def test_a_task_at_its_limit_is_reported_like_one_that_raised(site, name, flags):
    site.run(f'job_options({name}, id="a", max_run_time=2).enqueue()')
    worker = worker_with_sentry(site, *flags)
    assert "max_run_time" in reaches(site.queue, "a", "dead").error
    worker.printed("> event")
    worker.stop()
    assert re.findall(r"> event: (\w+)", worker.output) == ["TimeoutError"]
    assert re.findall(r"> (\w+) is (\w+)", worker.output) == [(name, "FAILED")]
    assert "its error is builtins.TimeoutError" in worker.output
    assert re.search(rf'tasks.py", line \d+, in {name}\n', worker.output)


def test_the_death_of_a_child_sends_task_finished(site):
    site.queue.add({}, name="shop.tasks.crash")
    worker = worker_with_sentry(site)
    assert worker.printed(r"> event: (\w+)") == ["ChildProcessError"]
    worker.printed("crash is FAILED")


@pytest.mark.parametrize("driver", [2, 3])
@pytest.mark.parametrize(
    ("name", "flags"),
    [("locking_query", []), ("locking_query", ["--threads"]), ("query_in_cleanup", [])],
)
def test_a_query_does_not_outlast_the_limit_with_its_lock(site, postgres, driver, name, flags):
    site.use_postgres(postgres)
    if driver == 2:
        site.use_psycopg2()
    lock = random.Random(site.queue.name).getrandbits(31)
    site.queue.add({"args": [lock]}, name=f"shop.tasks.{name}", max_run_time=3)
    worker = site.worker("--queues=default", *flags)
    with psycopg.connect(postgres, autocommit=True) as db:

        def is_locked():
            return db.execute("select from pg_locks where objid = %s::int::oid", [lock]).rowcount

        until(is_locked)
        until(lambda: not is_locked())
    worker.printed(f"{name} is FAILED")


@pytest.mark.parametrize("driver", [2, 3])
def test_a_query_does_not_outlast_a_killed_worker(site, postgres, driver):
    site.use_postgres(postgres)
    if driver == 2:
        site.use_psycopg2()
    lock = random.Random(site.queue.name).getrandbits(31)
    site.queue.add({"args": [lock]}, name="shop.tasks.locking_query")
    worker = site.worker("--queues=default")
    with psycopg.connect(postgres, autocommit=True) as db:

        def is_locked():
            return db.execute("select from pg_locks where objid = %s::int::oid", [lock]).rowcount

        until(is_locked)
        worker.kill()
        until(lambda: not is_locked())


@pytest.mark.parametrize("driver", [2, 3])
@pytest.mark.parametrize(
    ("name", "flags"), [("slow_query", []), ("slow_query", ["--threads"]), ("slow_async_query", [])]
)
def test_an_interrupted_query_is_cancelled_and_its_connection_stays_usable(
    site, postgres, driver, name, flags
):
    site.use_postgres(postgres)
    if driver == 2:
        site.use_psycopg2()
    site.database["OPTIONS"]["application_name"] = site.queue.name
    added = site.queue.add({}, name=f"shop.tasks.{name}")
    worker = site.worker("--queues=default", "--shutdown-timeout=0", *flags)
    with psycopg.connect(postgres, autocommit=True) as db:
        sleeping = "select pid from pg_stat_activity where wait_event = 'PgSleep'"
        own = f"{sleeping} and application_name = %s"
        (pid,) = until(lambda: db.execute(own, [site.queue.name]).fetchone())
    worker.stop()
    worker.printed(f"session {pid}")
    assert site.queue.find(added.id).state == "waiting"
