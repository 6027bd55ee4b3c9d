"""Django's task framework: `django.tasks`, or its backport `django_tasks`."""

import re
from importlib import import_module
from typing import Any

import django
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

from .._errors import ResultError

# A project may still use the backport after its upgrade to Django 6.
_has_backport = settings.configured and "django_tasks" in settings.INSTALLED_APPS
_package = "django_tasks" if _has_backport or django.VERSION < (6, 0) else "django.tasks"
_OLDEST, _NEWEST = (0, 9), (0, 12)
_INSTALL = 'pip install "django-tasks>=0.9,<0.13"'

try:
    framework: Any = import_module(_package)
except ModuleNotFoundError as error:
    if error.name != _package:
        raise
    raise ImproperlyConfigured(f"tsq.django needs Django 6.0, or: {_INSTALL}") from None

BACKPORT_VERSION: tuple[int, ...] | None = None
if _package == "django_tasks":
    # Each version changes what a backend must do, so that with an unknown one every task may fail.
    _version = getattr(framework, "__version__", "an earlier one")
    BACKPORT_VERSION = tuple(map(int, re.findall(r"\d+", _version)[:2]))
    if not _OLDEST <= BACKPORT_VERSION <= _NEWEST:
        raise ImproperlyConfigured(
            f"tsq.django needs django-tasks 0.9 to 0.12, not {_version}: {_INSTALL}"
        )

base: Any = import_module(f"{_package}.base")
exceptions: Any = import_module(f"{_package}.exceptions")
signals: Any = import_module(f"{_package}.signals")
Task: Any = base.Task
BaseTaskBackend: Any = import_module(f"{_package}.backends.base").BaseTaskBackend
# django-tasks has renamed it in 0.12.
SUCCESSFUL = getattr(base.TaskResultStatus, "SUCCESSFUL", None) or base.TaskResultStatus.SUCCEEDED


class TaskResult(base.TaskResult):
    """A task can succeed without a stored return value, which differs from the value `None`."""

    __slots__ = ()

    @property
    def return_value(self) -> Any:
        if isinstance(value := super().return_value, ResultError):
            raise value
        return value


def new_result(task: Any, id: str, args: object, kwargs: object, backend: str) -> Any:
    """Raises `TypeError` for arguments that JSON cannot hold."""
    return TaskResult(
        task=task,
        id=id,
        status=base.TaskResultStatus.READY,
        enqueued_at=None,
        started_at=None,
        last_attempted_at=None,
        finished_at=None,
        args=args,
        kwargs=kwargs,
        backend=backend,
        errors=[],
        worker_ids=[],
        **({"metadata": {}} if BACKPORT_VERSION == (0, 11) else {}),
    )


def update(result: Any, **fields: object) -> None:
    """A `TaskResult` is frozen for applications. Backends change it like this."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)
