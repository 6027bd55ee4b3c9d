"""Runs the Django project in `site/`."""

import json
import os
import sys
import textwrap
from pathlib import Path

import pytest
from psycopg.conninfo import conninfo_to_dict
from support import TESTS

from tsq import Queue


def folder_of(requirement):
    """Where a line of requirements-versions.txt is installed."""
    if not (versions := os.environ.get("TSQ_TEST_VERSIONS")):
        pytest.skip(
            "set TSQ_TEST_VERSIONS to the output of: node interop/dist/build.js python-versions"
        )
    (folder,) = Path(versions).glob(f"{requirement}*")
    return folder


class Site:
    def __init__(self, start, url, topic):
        self._start = start
        self.options = {"url": url, "prefix": f"{topic}.", "attempts": 1, "lease": 5}
        self.database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
        self.queue = Queue(f"{topic}.default", url)
        self.env = {}
        self.path = [TESTS.parent / "src", TESTS / "site"]

    def install(self, requirement):
        self.path.append(folder_of(requirement))

    def use_psycopg2(self):
        self.install("psycopg2")
        self.env["SHOP_PSYCOPG2"] = "1"

    def use_postgres(self, url, **settings):
        target = conninfo_to_dict(url)
        name = target.pop("dbname")
        self.database = {
            "ENGINE": "django.db.backends.postgresql",
            "NAME": name,
            "OPTIONS": target,
            **settings,
        }

    def python(self, *args, **options):
        env = {
            "DJANGO_SETTINGS_MODULE": "shop.settings",
            "SHOP_OPTIONS": json.dumps(self.options),
            "SHOP_DATABASE": json.dumps(self.database),
            "PYTHONPATH": os.pathsep.join(map(str, self.path)),
            **self.env,
        }
        return self._start(sys.executable, *args, env=env | options.pop("env", {}), **options)

    def worker(self, *flags):
        return self.python("-m", "django", "tsq_worker", "--concurrency=1", *flags)

    def run(self, source):
        preamble = "import django; django.setup(); from shop.tasks import *\n"
        program = self.python("-c", preamble + textwrap.dedent(source))
        assert program.wait() == 0, program.output
        return program.output


@pytest.fixture
def site(start, url, topic):
    return Site(start, url, topic)
