"""`manage.py tsq_worker`."""

import os
from argparse import ArgumentParser
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from functools import partial
from typing import Any

from django.core.cache import close_caches
from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError
from django.db import close_old_connections, connections, reset_queries
from django.utils.module_loading import autodiscover_modules, import_string

from tsq._errors import TsqError
from tsq._models import Job, read_job
from tsq._runtime import log
from tsq._worker.handlers import Handlers
from tsq._worker.session import Session
from tsq.django._backend import Backend
from tsq.django._tasks import framework


class Command(BaseCommand):
    help = "Runs the tasks of a tsq backend until SIGTERM or Ctrl-C."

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
            "--shutdown-timeout",
            type=float,
            default=25,
            metavar="SECONDS",
            help="how long running tasks get after SIGTERM, before they go back; 25 by default",
        )

    def handle(self, *_: object, **options: Any) -> None:
        autodiscover_modules("tasks")  # Before the fork, so that the children share the memory.
        try:
            sessions = self._sessions(options)
        except (ImproperlyConfigured, ValueError) as error:
            raise CommandError(error) from error
        try:
            Session.run_all(sessions)
        except TsqError as error:
            raise CommandError(error) from error

    def _sessions(self, options: dict[str, Any]) -> list[Session]:
        backend = framework.task_backends[options["backend"]]
        if not isinstance(backend, Backend):
            raise CommandError(f"the BACKEND of TASKS[{backend.alias!r}] is not tsq.django.Backend")
        given = {name.strip() for one in options["queues"] or () for name in one.split(",")}
        if not (names := sorted(given or backend.queues)):
            raise CommandError("QUEUES is empty, so name the queues with --queues")
        queues = [backend._worker_queue(name) for name in names]
        hook = backend.options.get("around") or nullcontext
        around = partial(_like_a_request, import_string(hook) if isinstance(hook, str) else hook)
        count, timeout = options["concurrency"], options["shutdown_timeout"]
        processes = not options["threads"] and hasattr(os, "fork")
        _close_connections()
        # A kept or pooled connection that the database has dropped would cost a job an attempt.
        for database in connections.settings.values():
            database["CONN_HEALTH_CHECKS"] = True
        sessions = []
        for queue in queues:
            handlers = Handlers(queue.name, read_job, backend.run, around)
            sessions.append(Session(queue._channel, handlers, count, timeout, processes))
            if options["verbosity"] > 0:
                where = "in child processes" if processes else "on threads"
                self.stdout.write(f"Running the tasks of {queue.name}, {count} at a time, {where}")
                self.stdout.flush()
        return sessions


def _close_connections() -> None:
    """Children must not share the connections that were opened while the project was loaded."""
    close_caches()
    for connection in connections.all(initialized_only=True):
        connection.close()
        if hasattr(connection, "close_pool"):
            connection.close_pool()


@contextmanager
def _like_a_request(hook: Callable[[Job], Any], job: Job) -> Iterator[None]:
    reset_queries()
    close_old_connections()
    try:
        with hook(job):
            yield
    finally:
        try:
            close_old_connections()
            close_caches()
        except Exception:
            log.exception("cannot close connections")  # The task's own outcome must stand.
