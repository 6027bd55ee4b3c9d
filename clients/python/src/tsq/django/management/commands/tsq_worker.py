"""`manage.py tsq_worker`."""

import logging
import os
import re
import sys
import threading
import time
from argparse import ArgumentParser
from collections.abc import Callable, Generator
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from typing import Any

from django.core.cache import caches, close_caches
from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError
from django.db import close_old_connections, connections, reset_queries
from django.utils.module_loading import autodiscover_modules, import_string

from tsq._arguments.values import integer_of
from tsq._errors import TsqError
from tsq._http.waiting import Waiter, run
from tsq._models import Job, read_job
from tsq._queue import Queue
from tsq._runtime import log, printable, start_thread
from tsq._tracing import process_of
from tsq._worker.handlers import Handlers
from tsq._worker.mistakes import check_handlers
from tsq._worker.session import MAX_CONCURRENCY, MAX_JOBS, Session
from tsq.django._advice import FOR_FLAGS
from tsq.django._backend import Backend
from tsq.django._running import report_killed
from tsq.django._tasks import framework

_thread = threading.local()
_AUTOMATIC_SETTINGS = (
    "dedupe_by=id",
    "dedupe_for=1h",
    "finish_on_shutdown=yes",
    "max_attempts=5",
    "max_delay=3650d",
    "max_reported_attempts=5",
    "max_run_time=1d",
    "message_retries=yes",
    "priorities=yes",
    "rate_scope=cluster",
    "retry=10s..1h",
    "retry_jitter=0.25",
    "track_ids=yes",
)
"""What a queue gets without being asked. The log leaves these out."""


class Command(BaseCommand):
    help = "Runs the tasks of a tsq backend until SIGTERM or Ctrl-C. -v 2 logs each task."

    def create_parser(self, *args: Any, **options: Any) -> Any:
        parser = super().create_parser(*args, **options)
        parser.error = partial(_refuse_with_advice, parser.error)
        return parser

    def add_arguments(self, parser: ArgumentParser) -> None:
        add = parser.add_argument
        add("--backend", default="default", help="the alias in TASKS")
        add(
            "--queues", action="append", help="names, separated by commas; all of QUEUES by default"
        )
        add(
            "--concurrency", type=int, default=4, help="tasks at a time in each queue; 4 by default"
        )
        add("--threads", action="store_true", help="run tasks on threads, not in child processes")
        add(
            "--processes",
            action="store_true",
            help="run tasks in child processes, which is the default except on macOS and Windows",
        )
        add(
            "--shutdown-timeout",
            type=float,
            default=25,
            metavar="SECONDS",
            help="how long running tasks get after SIGTERM, before they go back; 25 by default",
        )
        add("--max-tasks-per-child", type=int, metavar="COUNT", help="then replace the process")
        add(
            "--declare-only", action="store_true", help="apply the settings and schedules, and exit"
        )

    def handle(self, *_: object, **options: Any) -> None:
        _set_up_log(options["verbosity"])
        autodiscover_modules("tasks")  # Before the fork, so that the children share the memory.
        try:
            backend = framework.task_backends[options["backend"]]
            _check_flags(options)
            queues = _queues_of(backend, options["queues"] or [])
            if options["declare_only"]:
                for queue in queues.values():
                    queue.declare()
                    _log_other_settings(queue)
                return
            sessions = _sessions_of(backend, queues, options)
            for queue in queues.values():
                start_thread("settings", _log_other_settings, queue)
            Session.run_all(sessions)
        except (ImproperlyConfigured, TsqError, ValueError) as error:
            raise CommandError(error) from error


def _refuse_with_advice(refuse: Callable[[str], object], message: str) -> None:
    if message.startswith("unrecognized arguments"):
        # A short flag may be joined to its value, as in `-c8`.
        flags = re.findall(r"(?<= )(?:--[\w-]+|-\w)", message)
        lines = [f"for {flag}, {FOR_FLAGS[flag]}" for flag in flags if flag in FOR_FLAGS]
        message = "\n".join([message, *(lines if flags else [f"for queues, {FOR_FLAGS['-Q']}"])])
    refuse(message)


def _check_flags(options: Any) -> None:
    if isinstance(options["queues"], str):  # `call_command` passes it on unparsed.
        options["queues"] = [options["queues"]]
    options["concurrency"] = integer_of(options["concurrency"], "--concurrency", 1, MAX_CONCURRENCY)
    if options["max_tasks_per_child"] is not None:
        integer_of(options["max_tasks_per_child"], "--max-tasks-per-child", 1, MAX_JOBS)
    if options["threads"] and (options["processes"] or options["max_tasks_per_child"]):
        raise CommandError("--threads excludes --processes and --max-tasks-per-child")


def _uses_processes(options: Any) -> bool:
    if options["processes"] or options["max_tasks_per_child"]:
        return True
    # On macOS, system libraries crash in a forked process, as when `requests` looks for a proxy.
    return not options["threads"] and hasattr(os, "fork") and sys.platform != "darwin"


def _hook_of(backend: Backend) -> Any:
    hook = backend.options.get("around") or nullcontext
    try:
        hook = import_string(hook) if isinstance(hook, str) else hook
        check_handlers(backend.run, hook)
    except (ImportError, TypeError) as error:
        raise CommandError(f"TASKS[{backend.alias!r}]['OPTIONS']['around']: {error}") from error
    return hook


def _set_up_log(verbosity: int) -> None:
    """Fill in what the project's LOGGING leaves open."""
    if not log.hasHandlers():
        handler = logging.StreamHandler()
        handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(message)s"))
        log.addHandler(handler)
    if verbosity != 1 or log.level == logging.NOTSET:
        log.setLevel([logging.WARNING, logging.INFO, logging.DEBUG][min(verbosity, 2)])


def _queues_of(backend: Any, lists: list[str]) -> dict[str, Queue]:
    if not isinstance(backend, Backend):
        raise CommandError(f"the BACKEND of TASKS[{backend.alias!r}] is not tsq.django.Backend")
    names = {name.strip() for one in lists for name in one.split(",")} or backend.queues
    if not names:
        raise CommandError("QUEUES is empty, so name the queues with --queues")
    return {name: backend._worker_queue(name) for name in sorted(names)}


def _log_other_settings(queue: Queue) -> None:
    """A setting that is removed from TASKS stays, since another program may have given it too."""
    with suppress(TsqError):  # The worker meets the same error, and reports it.
        others = run(queue._channel.other_settings(Waiter()))
        others.pop("partitions", None)  # The cluster chooses it, and it cannot be reset.
        pairs = [f"{name}={value}" for name, value in others.items()]
        if text := " ".join(pair for pair in pairs if pair not in _AUTOMATIC_SETTINGS):
            log.info("%s: in force, but not given in TASKS: %s", queue.name, printable(text))


def _sessions_of(backend: Backend, queues: dict[str, Queue], options: Any) -> list[Session]:
    hook = _hook_of(backend)
    count, timeout = options["concurrency"], options["shutdown_timeout"]
    max_tasks = options["max_tasks_per_child"]
    processes = _uses_processes(options)
    _close_connections()
    # A kept or pooled connection that the database has dropped would cost a job an attempt.
    for database in connections.settings.values():
        database["CONN_HEALTH_CHECKS"] = True
    sessions = []
    for name, queue in queues.items():
        around = partial(_like_a_request, queue.name, hook)
        handler, on_killed = partial(backend.run, queue=name), partial(report_killed, backend, name)
        process = process_of(queue._tracing, queue.name, queue._channel.name)
        handlers = Handlers(queue.name, read_job, handler, around, on_killed, process=process)
        sessions.append(Session(queue._channel, handlers, count, timeout, processes, max_tasks))
        where = "in child processes" if processes else "on threads"
        log.info("%s: running tasks, %d at a time, %s", queue.name, count, where)
    if not processes and not options["threads"] and hasattr(os, "fork"):
        log.info("a thread cannot be killed at max_run_time; --processes forks also on macOS")
    return sessions


def _close_connections() -> None:
    """Tasks must not share the connections that were opened while the project was loaded."""
    close_caches()
    for alias in caches:
        with suppress(AttributeError):  # It has not been used.
            del caches[alias]
    for connection in connections.all(initialized_only=True):
        connection.close()
        if hasattr(connection, "close_pool"):
            connection.close_pool()


def _reuse_caches() -> None:
    """Django keeps cache clients in the context, so each job would open new connections."""
    if not hasattr(_thread, "caches"):
        _thread.caches = {}
        for alias in caches:
            with suppress(Exception):  # Only the tasks that use a broken cache are to fail.
                _thread.caches[alias] = caches[alias]
    for alias, cache in _thread.caches.items():
        caches[alias] = cache


@contextmanager
def _like_a_request(topic: str, hook: Callable[[Job], Any], job: Job) -> Generator[None]:
    label, began = printable(f"{job.id} ({job.name}, attempt {job.attempts})"), time.monotonic()
    log.debug("%s: %s starts", topic, label)
    _reuse_caches()
    reset_queries()
    close_old_connections()
    try:
        with hook(job):
            yield
        log.debug("%s: %s has returned after %.3f s", topic, label, time.monotonic() - began)
    finally:
        try:
            close_old_connections()
            close_caches()
        except Exception:
            log.exception("cannot close connections")  # The task's own outcome must stand.
