"""Django's task framework: `django.tasks`, or its backport `django_tasks`."""

from importlib import import_module
from typing import Any

import django
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

# A project may still use the backport after its upgrade to Django 6.
_has_backport = settings.configured and "django_tasks" in settings.INSTALLED_APPS
_package = "django_tasks" if _has_backport or django.VERSION < (6, 0) else "django.tasks"

try:
    framework: Any = import_module(_package)
except ModuleNotFoundError as error:
    if error.name != _package:
        raise
    raise ImproperlyConfigured(
        "tsq.django needs Django 6.0, or: pip install django-tasks"
    ) from None

base: Any = import_module(f"{_package}.base")
signals: Any = import_module(f"{_package}.signals")
Task: Any = base.Task
BaseTaskBackend: Any = import_module(f"{_package}.backends.base").BaseTaskBackend


def new_result(task: Any, id: str, args: object, kwargs: object, backend: str) -> Any:
    """Raises `TypeError` for arguments that JSON cannot hold."""
    return base.TaskResult(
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
    )


def update(result: Any, **fields: object) -> None:
    """A `TaskResult` is frozen for applications. Backends change it like this."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)
