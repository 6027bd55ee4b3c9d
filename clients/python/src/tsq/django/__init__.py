"""A backend for `django.tasks`, and the command `tsq_worker`.

    INSTALLED_APPS += ["tsq.django"]
    TASKS = {"default": {"BACKEND": "tsq.django.Backend", "OPTIONS": {"url": "http://mq:4151"}}}

Django before 6.0 needs the package `django-tasks`.
"""

from ._backend import Backend
from ._children import child
from ._job_options import job_options
from ._running import current_job
lazy from ..testing._django import fake_server

__all__ = ["Backend", "child", "current_job", "fake_server", "job_options"]
