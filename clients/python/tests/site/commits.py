"""Enqueues within transactions. `test_django_versions.py` runs the functions `when_…`."""

import io
import logging
from contextlib import contextmanager, suppress
from unittest import mock

import pytest
from asgiref.sync import async_to_sync
from django.db import transaction
from django.db.transaction import atomic
from django.test import TestCase
from shop.tasks import backend, echo

import tsq
from tsq.django import job_options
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


def when_off(is_stated):
    echo.enqueue("outside")
    with in_a_test_case():
        echo.enqueue("in a test")
    assert log.getvalue() == ""
    for enqueue in reversed(ENQUEUES[:2]):
        with rolled_back("other"):
            assert is_sent(enqueue("a"))
        counts = [log.getvalue().count(word) for word in ("ENQUEUE_ON_COMMIT", "outbox_table")]
        assert counts == [0 if is_stated else 1] * 2


def when_on():
    for enqueue in ENQUEUES:
        waits_for_every_database(enqueue)
    with atomic(), pytest.raises(ValueError, match="replace"):
        job_options(echo, replace=True).enqueue("refused before the commit")
    works_in_tests()
    assert log.getvalue() == ""
    reports_each_failure()
    transaction.set_autocommit(False)
    with atomic():
        assert is_sent(echo.enqueue("no callback would run"))
    assert "autocommit is off" in log.getvalue()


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


def reports_each_failure():
    with pytest.raises(tsq.RefusedError), atomic():
        large, small = echo.enqueue("a" * 1_100_000), echo.enqueue("small")
        with rolled_back():
            echo.enqueue("dropped")
    assert is_sent(small) and large.id in log.getvalue() and small.id not in log.getvalue()
    error = tsq.UnavailableError("UNAVAILABLE", "nsqd is down")
    down = mock.patch.object(tsq.Queue, "add", side_effect=error)
    with down as add, pytest.raises(tsq.UnavailableError), atomic():
        lost = [echo.enqueue("lost") for _ in range(3)]
    assert add.call_count == 1 and all(one.id in log.getvalue() for one in lost)
    with atomic():
        later = echo.enqueue("later")
    assert is_sent(later)
