"""Walks every option of the Django backend. `test_django_guesses.py` runs each function."""

import contextlib
import dataclasses
import inspect
import io
import logging

import pytest
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from shop.tasks import backend, echo, task

import tsq
from tsq.django import Backend, _job_options, _settings, job_options
from tsq.django.management.commands.tsq_worker import Command
from tsq.testing import FakeServer

SCHEDULE = {"task": "shop.tasks.echo", "every": 1, "args": ["a"]}
warnings = io.StringIO()
logging.getLogger("tsq").addHandler(logging.StreamHandler(warnings))


def problem_of(options, **entry):
    """What `manage.py check` says."""
    try:
        checked = Backend("default", {"OPTIONS": options, **entry})
    except ImproperlyConfigured as error:
        return str(error)
    return "".join(error.msg for error in checked.check())


def assert_names(text, *words):
    assert all(word in text for word in words), (text, words)
    assert "object is not" not in text and "not supported between" not in text, text


@contextlib.contextmanager
def refused(*words, kind=(TypeError, ValueError)):
    with pytest.raises(kind) as raised:
        yield
    assert_names(str(raised.value), *words)


def settings():
    assert problem_of({}) == ""
    for name in _settings.OPTIONS:
        assert_names(problem_of({"outbox_table": "outbox", name: object()}), name)
        assert_names(problem_of({name.upper(): 1}), name)
    for name in _settings.QUEUE_OPTIONS:
        assert_names(problem_of({"queues": {"default": {name: object()}}}), name)
    for options, *words in (
        ({"url": None}, "url", "TASKS"),
        (None, "OPTIONS", "dict"),
        ({"queues": ["mail"]}, "QUEUES"),
        ({"queues": {"default": 1}}, "default", "dict"),
        ({"queues": {"default": {"prefix": "a"}}}, "for all queues"),
        ({"atempts": 1}, "'attempts'"),
        ({"CELERY_BROKER_URL": ""}, '"url"'),
        ({"task_time_limit": 1}, "max_run_time"),
        ({"max_run_time": 1}, '"settings"'),
        ({"timeout": 5}, "enqueue_timeout", "max_run_time"),
        ({"queues": {"default": {"timeout": 5}}}, "enqueue_timeout", "max_run_time"),
        ({"durability": "synced"}, '"settings"'),
        ({"max_retries": 1}, '"attempts"'),
        ({"beat_schedule": {}}, '"schedules"'),
    ):
        assert_names(problem_of(options), *words)
    assert_names(problem_of({}, QUEUES="mail"), "QUEUES", "list")
    assert_names(problem_of({}, URL="http://mq"), "'OPTIONS'", "'url'")
    assert_names(problem_of({}, QUEUE=["mail"]), "'QUEUES'")
    assert_names(problem_of({}, ENQUEUE_ON_COMMIT="False"), "True or False")
    # An argument that `Queue` gains must become an option, or be named here.
    arguments = inspect.signature(tsq.Queue).parameters.keys() - set(_settings.OPTIONS)
    assert arguments == {"name", "encoder", "timeout"}, arguments


def harmless_mistakes():
    assert problem_of({"database": "default"}) + problem_of({"database": "default"}) == ""
    (line,) = warnings.getvalue().splitlines()
    assert_names(line, "outbox_table")


def schedules():
    def problem_with(fields):
        return problem_of({"schedules": {"often": SCHEDULE | fields}})

    assert problem_with({}) == ""
    for name in _settings.SCHEDULE_OPTIONS:
        timing = {"every": None, "cron": "0 2 * * *"} if name in ("cron", "zone") else {}
        assert_names(problem_with(timing | {name: object()}), "often", name)
    for fields, *words in (
        ({"args": "eu"}, "args", "['eu']"),
        ({"args": "7"}, "args", "['7']"),
        ({"args": 7}, "args", "[7]"),
        ({"args": {"text": "a"}}, "kwargs"),
        ({"args": []}, "'text'"),
        ({"schedule": 30.0}, '"cron"', '"every"'),
        ({"crontab": "* * * * *"}, '"cron"'),
        ({"time_limit": 5}, "max_run_time"),
        ({"queue": "mail"}, "queue_name"),
    ):
        assert_names(problem_with(fields), *words)
    assert_names(problem_of({"schedules": {"often": "1s"}}), "often", "dict")
    fields = {one.name for one in dataclasses.fields(tsq.Schedule)}
    assert fields - set(_settings.SCHEDULE_OPTIONS) == {"data", "name"}


def tasks():
    with FakeServer() as server:
        for name in _job_options.NAMES:
            with refused(name):
                job_options(echo, **{name: object()}).enqueue("a")
        for name, word in {
            "countdown": "run_after",
            "eta": "run_after",
            "max_retries": "attempts",
            "timeout": "enqueue_timeout",
            "time_limit": "max_run_time",
            "soft_time_limit": "max_run_time",
            "autoretry_for": "Reject",
            "queue": "queue_name",
            "task_id": "id",
        }.items():
            for call in job_options, echo.using, lambda **given: echo.enqueue("a", **given):
                with refused(name, word):
                    call(**{name: 1})
            with refused(name, word):
                task(**{name: 1})(echo.func)
        for name in "delay", "apply_async", "delay_on_commit":
            with refused("enqueue", kind=AttributeError):
                getattr(echo, name)
        with refused("run_after", "timedelta"):
            echo.using(run_after=30)
        with refused("'text'"):
            echo.enqueue()
        with refused("above @task"):
            job_options(attempts=1)(print)
        assert server.jobs(backend.queue().name) == []
    arguments = inspect.signature(tsq.Queue.add).parameters.keys() - set(_job_options.NAMES)
    assert arguments == {"self", "data", "name", "delay", "priority", "transaction"}


def flags():
    """A flag that passed would start a worker, which a FakeServer refuses with another error."""
    own = Command().create_parser("", "")._actions
    own = own[[action.dest for action in own].index("backend") :]
    with FakeServer():
        for flag in (action.option_strings[0] for action in own):
            name = flag if flag not in ("--backend", "--queues") else "nonsense"
            with refused(name, kind=CommandError):
                call_command("tsq_worker", f"{flag}=nonsense")
        for arguments, word in {
            "-Q mail": "--queues",
            "-c8": "--concurrency",
            "--pool=solo": "--threads",
            "-l info": "-v 2",
            "--time-limit 5": "max_run_time",
            "-B": "schedules",
            "--queues default mail": "commas",
            "--concurrency 0": "--concurrency",
            "--shutdown-timeout=-1": "shutdown",
            "--threads --max-tasks-per-child 5": "--threads",
        }.items():
            with refused(word, kind=CommandError):
                call_command("tsq_worker", *arguments.split())
        with refused("'mial'", kind=CommandError):
            call_command("tsq_worker", queues="mial")
