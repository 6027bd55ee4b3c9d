"""Enqueues within transactions. `test_django_versions.py` runs the functions `when_…`."""

import io
import logging
import os
from contextlib import contextmanager, suppress
from unittest import mock

import pytest
from asgiref.sync import async_to_sync
from django.db import transaction
from django.db.transaction import atomic
from django.test import TestCase
from django.test.utils import setup_test_environment
from shop.tasks import backend, echo

import tsq
from tsq.django import fake_server, job_options
from tsq.testing import FakeServer

log = io.StringIO()
logging.getLogger("tsq").addHandler(logging.StreamHandler(log))
ENQUEUES = echo.enqueue, async_to_sync(echo.aenqueue), job_options(echo, attempts=2).enqueue


def is_sent(result):
    return backend.queue().find(result.id) is not None


@contextmanager
def rolled_back(using="default"):
    with suppress(KeyError), atomic(using):
        yield
        raise KeyError


@contextmanager
def in_a_test_case():
    atomics = TestCase._enter_atomics()
    yield
    TestCase._rollback_atomics(atomics)


def when_off():
    for enqueue in ENQUEUES:
        with rolled_back("other"):
            assert is_sent(enqueue("a"))
    assert log.getvalue() == "", log.getvalue()


def when_on():
    for enqueue in ENQUEUES:
        waits_for_every_database(enqueue)
    with atomic(), pytest.raises(ValueError, match="replace"):
        job_options(echo, replace=True).enqueue("refused before the commit")
    with atomic(), pytest.raises(ValueError, match="order_by"):
        job_options(echo, key="ann").enqueue("likewise")
    works_in_tests()
    cancels_with_the_transaction("on_commit")
    changes_with_the_transaction("on_commit")
    retries_with_the_transaction()
    survives_a_failing_callback()
    assert log.getvalue() == "", log.getvalue()
    reports_each_failure()
    reports_a_late_cancellation()
    transaction.set_autocommit(False)
    with atomic(), pytest.raises(transaction.TransactionManagementError, match="autocommit is off"):
        echo.enqueue("no callback would run")


def waits_for_every_database(enqueue):
    assert is_sent(enqueue("outside"))
    with atomic("other"):
        with atomic():
            kept = enqueue("kept")
            with rolled_back():
                dropped = enqueue("dropped with its savepoint")
        assert not is_sent(kept)
    assert is_sent(kept) and not is_sent(dropped)
    with rolled_back("other"):
        dropped = enqueue("dropped")
    assert not is_sent(dropped)


def works_in_tests():
    with in_a_test_case(), FakeServer(), atomic():
        assert is_sent(echo.enqueue("at once"))
    with atomic(), FakeServer() as server:
        result = echo.enqueue("not for nsqd")
    assert len(server.jobs(backend.queue().name)) == 1 and not is_sent(result)


def fail():
    raise KeyError


def cancels_with_the_transaction(held):
    queue, task = backend.queue(), job_options(echo, id="a")
    task.enqueue("old")
    with rolled_back():
        assert queue.cancel("a") == held
        task.enqueue("rolled back")
    assert queue.find("a").data["args"] == ["old"]
    with atomic():
        assert queue.cancel("a") == held
        assert queue.cancel("a") is False and queue.cancel("unknown") is False
        task.enqueue("new")
        with rolled_back():
            assert queue.cancel("a") == held
    assert queue.find("a").data["args"] == ["new"]
    with mock.patch.object(tsq.Queue, "add") as add, atomic():
        task.enqueue("never sent")
        assert queue.cancel("a") == held
    assert not add.called and queue.cancel("a") is False


def changes_with_the_transaction(added):
    queue = backend.queue()
    queue.add("old", id="later", delay=3600)
    daily = tsq.Schedule({}, cron="0 9 * * *")
    queue.schedule("former", daily)

    def change():
        assert queue.add("new", id="added").status == added
        assert queue.update("added", data="updated") == "on_commit"
        queue.add_bulk([tsq.NewJob(1, id="first"), tsq.NewJob(2, id="second")])
        assert queue.cancel("second")
        assert queue.retry("later") == "delayed" and queue.drop("unknown") == "not_found"
        assert queue.promote("later") == queue.schedule("next", daily) == "on_commit"
        assert queue.unschedule("former") and not queue.unschedule("unknown")
        queue.pause()
        with pytest.raises(ValueError, match="attempts"):
            queue.update("later", attempts=-1)

    def state():
        jobs = [queue.find(id) for id in ("later", "added", "first", "second")]
        schedules = [one.id for one in queue.list_schedules().schedules]
        return [job and (job.state, job.data) for job in jobs], schedules, queue.is_paused()

    before = state()
    with rolled_back():
        change()
    assert state() == before
    with atomic():
        change()
        assert state() == before
    jobs = [("waiting", "old"), ("waiting", "updated"), ("waiting", 1), None]
    assert state() == (jobs, ["next"], True)
    queue.resume()


def retries_with_the_transaction():
    def reject(_):
        raise tsq.Reject("no")

    with FakeServer() as server:
        queue = backend.queue()
        queue.add_bulk([tsq.NewJob(id, id=id) for id in ("retried", "dropped")])
        with suppress(tsq.Reject):
            server.run(queue.name, reject)
        for block, states in (rolled_back, ["dead", "dead"]), (atomic, ["waiting", None]):
            with block():
                assert queue.retry("retried") and queue.drop("dropped")
            found = [queue.find(id) for id in ("retried", "dropped")]
            assert [job and job.state for job in found] == states


def reports_a_late_cancellation():
    result = echo.enqueue("gone before the commit")
    with atomic():
        backend.queue().cancel(result.id)
        assert tsq.Queue.cancel(backend.queue(), result.id)
    assert f"too late to cancel {result.id}" in log.getvalue()


def survives_a_failing_callback():
    with FakeServer() as server, pytest.raises(KeyError), atomic():
        transaction.on_commit(lambda: echo.enqueue(1))
        echo.enqueue(2)
        transaction.on_commit(fail)
        with rolled_back():
            echo.enqueue("dropped")
        echo.enqueue(3)
        transaction.on_commit(lambda: echo.enqueue("skipped by Django"))
        echo.enqueue(4)
    assert [job.data["args"][0] for job in server.jobs(backend.queue().name)] == [1, 2, 3, 4]


def when_the_outbox_is_faked():
    setup_test_environment()
    for enqueue in ENQUEUES:
        with rolled_back():
            dropped = enqueue("dropped")
        with atomic():
            kept = enqueue("kept")
        with in_a_test_case():
            assert is_sent(enqueue("at once"))
        assert is_sent(kept) and not is_sent(dropped)
    cancels_with_the_transaction("outbox")
    changes_with_the_transaction("outbox")
    assert log.getvalue() == "", log.getvalue()


def when_pytest_runs_tests():
    setup_test_environment()  # As pytest-django does.
    for test, phase, count in ("a", "setup", 1), ("a", "call", 2), ("b", "call", 1):
        os.environ["PYTEST_CURRENT_TEST"] = f"test_shop.py::test_{test} ({phase})"
        echo.enqueue("faked")
        assert len(fake_server().jobs(backend.queue().name)) == count


def reports_each_failure():
    for enqueue in *ENQUEUES, backend.queue().add:
        with atomic(), pytest.raises(tsq.RefusedError, match="MSG_TOO_BIG"):
            enqueue("a" * 1_100_000)
    task, called = job_options(echo, id="taken"), []
    task.enqueue("first")

    def commit_again():
        with atomic():
            called.append(echo.enqueue("from a callback"))
        called.append("after its commit")

    with pytest.raises(tsq.IdTakenError), atomic():
        refused, small = task.enqueue("second"), echo.enqueue("small")
        with rolled_back():
            echo.enqueue("dropped")
        transaction.on_commit(commit_again)
        transaction.on_commit(lambda: called.append("last"))
    assert is_sent(called[0]) and called[1:] == ["after its commit", "last"]
    assert is_sent(small) and refused.id in log.getvalue() and small.id not in log.getvalue()
    error = tsq.UnavailableError("UNAVAILABLE", "nsqd is down")
    down = mock.patch.object(tsq.Queue, "add", side_effect=error)
    with down as add, pytest.raises(tsq.UnavailableError), atomic():
        lost = [echo.enqueue("lost") for _ in range(3)]
    assert add.call_count == 1 and all(one.id in log.getvalue() for one in lost)
    with down, pytest.raises(KeyError), atomic():
        transaction.on_commit(fail)
        lost = [echo.enqueue("lost") for _ in range(3)]
    assert all(log.getvalue().count(one.id) == 1 for one in lost)
    with atomic():
        later = echo.enqueue("later")
    assert is_sent(later)
