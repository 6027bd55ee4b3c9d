import os
import socket
import subprocess
import sys
import textwrap
import threading
import uuid
from contextlib import ExitStack

import pytest
from support import BIN, TESTS, Nsqd, Process

from tsq import Queue, _runtime


@pytest.fixture(autouse=True)
def fresh_warnings():
    """A warning that is logged once must not depend on the tests before."""
    _runtime._warned.clear()
    yield
    # A declaration in the background would otherwise log its failure during a later test.
    for thread in threading.enumerate():
        if thread.name == "tsq-declare":
            thread.join()


@pytest.fixture(scope="session")
def nsqd(tmp_path_factory):
    if not (TESTS.parents[2] / "node_modules").exists():
        pytest.skip("needs nsqd: run npm install in the repository's root")
    with Nsqd(tmp_path_factory.mktemp("nsqd")) as server:
        yield server


@pytest.fixture
def url(nsqd):
    return nsqd.url


@pytest.fixture
def topic():
    return f"t{uuid.uuid4().hex[:12]}"


@pytest.fixture
def queue(topic, url):
    """Any failure makes a job a dead letter."""
    with Queue(topic, url, attempts=1, lease=5) as queue:
        yield queue


@pytest.fixture
def listener():
    """Accepts connections, and says nothing."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server


@pytest.fixture
def listener_url(listener):
    return f"http://127.0.0.1:{listener.getsockname()[1]}"


@pytest.fixture
def start(tmp_path):
    with ExitStack() as stack:
        yield lambda *command, **options: stack.enter_context(
            Process(tmp_path / uuid.uuid4().hex, command, **options)
        )


@pytest.fixture
def script(start, topic, url):
    """Runs a program that has the test's `queue`, and a `say` whose lines do not interleave."""
    preamble = f"""import asyncio, ctypes, os, signal, subprocess, time, tsq
queue = tsq.Queue({topic!r}, {url!r}, lease=5)
say = lambda *words: os.write(1, (" ".join(map(str, words)) + "\\n").encode())
"""
    return lambda source: start(sys.executable, "-c", preamble + textwrap.dedent(source))


@pytest.fixture
def postgres():
    if not (url := os.environ.get("TSQ_TEST_POSTGRES")):
        pytest.skip("set TSQ_TEST_POSTGRES to the URL of a scratch database")
    return url


@pytest.fixture
def outbox_table(postgres, nsqd, topic, start):
    """An outbox with its relay."""
    tsq, flags = (
        ["node", BIN / "tsq.js", "outbox"],
        [f"--postgres-url={postgres}", f"--table={topic}.order"],
    )
    subprocess.run([*tsq, "create", *flags], check=True)
    start(
        *tsq, "relay", *flags, f"--nsqd-tcp-address={nsqd.tcp}", f"--nsqd-http-address={nsqd.url}"
    )
    return f"{topic}.order"
