"""Calls everything public with a mistake, and expects a message that names it.

The list comes from introspection, so a new method or parameter joins by itself. This needs no
server and only the standard library: `npm test` runs it with `python3 -m unittest`.
"""

import dis
import inspect
import logging
import math
import pickle
import typing
import unittest
from collections import abc
from contextlib import closing
from dataclasses import dataclass
from datetime import date, datetime

import tsq
import tsq.testing
from tsq import _runtime
from tsq._calls import double
from tsq._http.waiting import run
from tsq.testing import FakeServer


@dataclass
class Empty:
    pass


def handle(job):
    """Unlike a lambda, it can be pickled."""


REQUIRED = {
    "body": b"{}",
    "channel": "billing",
    "code": "CODE",
    "data": {"to": "ann"},
    "delay": 1,
    "detail": "why",
    "duplicate": False,
    "duration": 1,
    "handler": handle,
    "id": "a",
    "jobs": [tsq.NewJob(1)],
    "messages": [1],
    "model": Empty,
    "name": "mail",
    "progress": 1,
    "queue": "mail",
    "reason": "dead",
    "schedule": tsq.Schedule(1, every=60),
    "schedules": [],
    "status": "added",
    "topic": "orders",
} | dict.fromkeys(["attempts", "completed", "due", "error", "key", "state"])
REQUIRED |= dict.fromkeys(["dead", "delayed", "ended", "running", "total", "waiting"], 0)
REQUIRED |= dict.fromkeys(["last", "next"]) | {"skipped": 0}
"""A valid value for each parameter without a default."""

COMPANIONS = {
    "max_jobs_per_child": {"processes": True},
    "replace": {"id": "a"},
    "reuse_id": {"id": "a"},
    "skip_if_taken": {"id": "a"},
}
"""What a parameter needs beside it."""

RESULTS = (tsq.Added, tsq.ChildCounts, tsq.FoundJob, tsq.JobCounts, tsq.JobPage)
RESULTS += (tsq.FoundSchedule, tsq.SchedulePage)
RECORDS = (*RESULTS, tsq.Job, tsq.Message, tsq.Reject, tsq.TsqError)
"""These only hold what the library or a test puts in them."""

HARMLESS = {
    ("id", "a date"): "find and cancel look for the text of a value that has one, as of a UUID",
    ("id", "a naive time"): "likewise",
    **{(name, "None"): "it means the default" for name in ("priority", "version")},
}
"""The values that work without a word, although the type hint excludes them."""


async def fetch():
    """Stands for a call whose `await` was forgotten."""


def wrong_values(coroutine):
    return {
        "None": None,
        "True": True,
        "a fraction": -1.5,
        "NaN": math.nan,
        "a word": "high",
        "a lone surrogate": "\udcff",
        "bytes": b"x",
        "a list": [object()],
        "a dict": {"a": object()},
        "an object": object(),
        "a date": date(2030, 1, 1),
        "a naive time": datetime(2030, 1, 1),
        "a function": lambda: None,
        "a generator function": lambda job: (yield),
        "a coroutine": coroutine,
    }


def conforms(value, hint):
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if isinstance(origin, typing.TypeAliasType):
        return conforms(value, origin.__value__[arguments])
    if origin is typing.Union:
        return any(conforms(value, one) for one in arguments)
    if origin is typing.Literal:
        return value in arguments
    if origin is typing.Any or isinstance(origin, typing.TypeVar):
        return True
    if origin is abc.Callable:
        return callable(value) and len(inspect.signature(value).parameters) == len(arguments[0])
    if getattr(origin, "_is_protocol", False):
        return all(hasattr(value, name) for name in vars(origin) if not name.startswith("_"))
    if origin in (int, float):
        return type(value) in (int, origin)
    if not isinstance(value, origin):
        return False
    if isinstance(value, abc.Mapping) and arguments:
        return all(conforms(one, arguments[1]) for one in value.values())
    if isinstance(value, abc.Iterable) and arguments:
        return all(conforms(one, arguments[0]) for one in value)
    return True


class Call:
    """A public function, constructor or method."""

    def __init__(self, target, method=None):
        self.target, self.method = target, method
        self._owner_arguments = method and Call(target).required()
        self.label = target.__name__ + (f".{method}" if method else "")
        parameters = inspect.signature(self._function()).parameters.values()
        self.parameters = {one.name: one for one in parameters if one.kind != one.VAR_POSITIONAL}
        self.takes_any_number = len(self.parameters) < len(parameters)

    def required(self):
        given = {
            name: REQUIRED[name]
            for name, parameter in self.parameters.items()
            if parameter.default is parameter.empty
        }
        return given | ({"every": 60} if self.target is tsq.Schedule else {})

    def outcome(self, *args, **options):
        """Returns the error if there is one, and the warnings."""
        warnings = []
        handler = logging.Handler()
        handler.emit = lambda record: warnings.append(record.getMessage())
        _runtime._warned.clear()
        _runtime.log.addHandler(handler)
        try:
            with FakeServer():
                use(self._function()(*args, **options))
        except Exception as error:
            # A worker, a wait and a publish say these once they have accepted their arguments.
            late = "FakeServer has no workers", "does not keep results", "no such job"
            late += ("the key orders nothing", "lacks the setting")
            return None if any(text in str(error) for text in late) else error, warnings
        finally:
            _runtime.log.removeHandler(handler)
        return None, warnings

    def _function(self):
        if self.method is None:
            return self.target
        return getattr(self.target(**self._owner_arguments), self.method)


def use(result):
    """Some arguments are looked at only when the result is used."""
    if inspect.iscoroutine(result):
        run(result)  # With a FakeServer, no call waits.
    elif isinstance(result, tsq.NewJob):
        tsq.Queue("mail").add_bulk([result])
    elif isinstance(result, tsq.NewMessage):
        tsq.Client().publish_bulk("orders", [result])
    elif isinstance(result, tsq.Schedule):
        tsq.Queue("mail", schedules={"nightly": result})


def public_calls():
    for module in tsq, tsq.testing:
        for target in (getattr(module, name) for name in module.__all__):
            if target is tsq.Consumer:
                continue  # Only the library creates one, and its methods take no arguments.
            if target is tsq.Outcome:
                continue  # Its constructor and methods are those of `str`.
            if inspect.isfunction(target) or inspect.isclass(target):
                yield Call(target)
            if inspect.isclass(target):
                for name, _ in inspect.getmembers(target, inspect.isfunction):
                    needs_process = target is tsq.testing.Broker
                    if not name.startswith("_") and not needs_process:
                        yield Call(target, name)


def is_deliberate(error):
    """Whether a `raise` of the library has made the error, and not an operation that has failed."""
    last = error.__traceback__
    while last.tb_next:
        last = last.tb_next
    frame = last.tb_frame
    is_raise = dis.opname[frame.f_code.co_code[last.tb_lasti]] == "RAISE_VARARGS"
    return is_raise and frame.f_globals["__name__"].startswith("tsq")


class Walk(unittest.TestCase):
    calls = tuple(public_calls())

    def setUp(self):
        # The walk calls `FakeServer.start`, which would keep the calls of later tests from nsqd.
        self.addCleanup(double.servers.clear)
        self.problems = []

    def check_refusal(self, label, error, word):
        # A path that cannot be read is an OSError, as with `open`.
        is_explained = isinstance(error, OSError) or (
            isinstance(error, TypeError | ValueError) and is_deliberate(error)
        )
        if not is_explained or word not in str(error):
            self.problems.append(f"{label}: {error!r} does not explain {word}")

    def assert_no_problems(self):
        if self.problems:
            self.fail("\n".join(["", *self.problems]))

    def test_the_list_has_inherited_methods_and_each_accepts_valid_arguments(self):
        labels = {call.label for call in self.calls}
        self.assertLessEqual({"Queue", "AsyncClient.close", "FakeServer.run", "Postpone"}, labels)
        for call in self.calls:
            self.assertIsNone(call.outcome(**call.required())[0], call.label)

    def test_an_extra_argument_is_refused(self):
        for call in (one for one in self.calls if not one.takes_any_number):
            given = call.required()
            args = [
                given.pop(name, parameter.default)
                for name, parameter in call.parameters.items()
                if parameter.kind == parameter.POSITIONAL_OR_KEYWORD
            ]
            self.check_refusal(call.label, call.outcome(*args, 1234, **given)[0], "1234")
        self.assert_no_problems()

    def test_an_unknown_option_is_refused_with_the_known_ones(self):
        for call in self.calls:
            error, _ = call.outcome(**call.required(), zzz=1)
            for word in "zzz", *call.parameters:
                self.check_refusal(call.label, error, word)
        self.assert_no_problems()

    def test_a_missing_argument_is_named(self):
        for call in self.calls:
            for name in call.required():
                given = {other: value for other, value in call.required().items() if other != name}
                self.check_refusal(call.label, call.outcome(**given)[0], name)
        self.assert_no_problems()

    def test_an_assigned_option_is_reported(self):
        for target in tsq.Queue, tsq.AsyncQueue, tsq.Client, tsq.AsyncClient:
            instance = target(**Call(target).required())
            calls = [call for call in self.calls if call.target is target]
            for name in {name for call in calls for name in call.parameters}:
                _runtime._warned.clear()
                with self.subTest(f"{target.__name__}.{name}"), self.assertLogs("tsq") as logs:
                    setattr(instance, name, 1)
                    self.assertIn(f".{name} ", logs.output[0])

    def test_every_object_is_true_and_can_be_pickled(self):
        for call in self.calls:
            if call.method is None:
                instance = call.target(**call.required())
                self.assertTrue(instance, call.label)
                self.assertIs(type(pickle.loads(pickle.dumps(instance))), call.target)

    def test_a_wrong_value_is_refused_or_reported(self):
        with closing(fetch()) as coroutine:
            for call in self.calls:
                if not (inspect.isclass(call.target) and issubclass(call.target, RECORDS)):
                    for name in call.parameters:
                        for kind, value in wrong_values(coroutine).items():
                            self.check_value(call, name, kind, value)
        self.assert_no_problems()

    def check_value(self, call, name, kind, value):
        label = f"{call.label}({name}={kind})"
        given = call.required() | COMPANIONS.get(name, {}) | {name: value}
        if name == "cron" and value is not None:
            del given["every"]
        error, warnings = call.outcome(**given)
        if error is not None:
            self.check_refusal(label, error, name)
        elif not (
            conforms(value, call.parameters[name].annotation)
            or any(name in warning for warning in warnings)
            or (name, kind) in HARMLESS
        ):
            self.problems.append(f"{label} is accepted without a word")
