"""Processes and workers for the tests."""

import json
import os
import re
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

TESTS = Path(__file__).parent
BIN = Path(os.environ.get("TSQ_E2E_BIN") or TESTS.parents[2] / "packages/tsq/bin")


def until(condition):
    end = time.monotonic() + 60
    while not (value := condition()):
        assert time.monotonic() < end, "the condition has not become true"
        time.sleep(0.02)
    return value


def get(url, body=None):
    with build_opener(ProxyHandler({})).open(url, body, timeout=60) as response:
        return json.loads(response.read() or "null")


def reaches(queue, id, state):
    def has_reached():
        found = queue.find(id)
        return found and found.state == state and found

    return until(has_reached)


def is_running(pid):
    state = subprocess.run(["ps", "-o", "stat=", "-p", str(pid)], capture_output=True).stdout
    return state.strip()[:1] not in (b"", b"Z")


@contextmanager
def working(queue, handler, **options):
    """Run a worker on a thread, and yield the event that stops it."""
    stop = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        worker = pool.submit(queue.work, handler, stop=stop, **options)
        try:
            yield stop
        finally:
            stop.set()
            worker.result()


class Process(subprocess.Popen):
    def __init__(self, log, command, env=None, **options):
        self.log = log
        path = os.pathsep.join([str(TESTS.parent / "src"), str(TESTS / "site")])
        env = os.environ | {"PYTHONPATH": path, "PYTHONUNBUFFERED": "1"} | (env or {})
        with log.open("ab") as file:
            super().__init__(
                command,
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
                env=env,
                start_new_session=True,
                **options,
            )

    @property
    def output(self):
        return self.log.read_text()

    def printed(self, pattern, count=1):
        """Wait for matches in the output, and return them all."""
        until(lambda: self.poll() is not None or len(re.findall(pattern, self.output)) >= count)
        matches = re.findall(pattern, self.output)
        assert len(matches) >= count, self.output
        return matches

    def stop(self):
        self.terminate()
        assert self.wait(60) == 0, self.output

    def __exit__(self, *_):
        if self.poll() is None:
            with suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)
        self.wait()
        print(self.output[-5000:])  # pytest shows it if the test has failed.


class Nsqd(Process):
    def __init__(self, folder):
        flags = ["--tcp-address=127.0.0.1:0", "--http-address=127.0.0.1:0", f"--data-path={folder}"]
        super().__init__(folder.with_suffix(".log"), ["node", BIN / "nsqd.js", *flags])
        self.tcp = self.printed(r"TCP: listening on ([\d.:]+)")[0]
        self.url = "http://" + self.printed(r"HTTP: listening on ([\d.:]+)")[0]
