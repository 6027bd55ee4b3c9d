"""The fixtures that ansq's tests ask for and its source package leaves out: nsqd and nsqlookupd from the PATH."""

import asyncio
import time
from contextlib import asynccontextmanager

import pytest
from ansq.tcp.reader import Reader

HOST = "127.0.0.1"
TIMEOUT_S = 15
# Beside other suites, Node can take half a minute to start.
START_TIMEOUT_S = 60


async def until(holds, timeout_s=TIMEOUT_S):
    deadline = time.monotonic() + timeout_s
    while not holds():
        assert time.monotonic() < deadline, "timed out waiting for a condition"
        await asyncio.sleep(0.01)


class Server:
    """A daemon that can be stopped and started again on its ports."""

    def __init__(self, command, port, http_port, log, flags):
        self.host = HOST
        self.port = port
        self.tcp_address = f"{HOST}:{port}"
        self.http_address = f"{HOST}:{http_port}"
        addresses = (f"--tcp-address={self.tcp_address}", f"--http-address={self.http_address}")
        self._command = (command, *addresses, f"--broadcast-address={HOST}", *flags)
        self._log = log
        self._process = None

    async def start(self):
        with self._log.open("wb") as log:
            self._process = await asyncio.create_subprocess_exec(*self._command, stderr=log)
        await until(lambda: self._log.read_text().count(": listening on ") == 2, START_TIMEOUT_S)

    async def stop(self):
        if self._process.returncode is None:
            self._process.terminate()
        await self._process.wait()


@asynccontextmanager
async def running(server):
    try:
        await server.start()
        yield server
    finally:
        await server.stop()


@pytest.fixture
def create_nsqd(tmp_path):
    def create(port=4150, http_port=4151, lookupd_tcp_addresses=()):
        data_path = tmp_path / f"nsqd-{port}"
        data_path.mkdir()
        lookupds = (f"--lookupd-tcp-address={address}" for address in lookupd_tcp_addresses)
        flags = (f"--data-path={data_path}", *lookupds)
        return running(Server("nsqd", port, http_port, tmp_path / f"{port}.log", flags))

    return create


@pytest.fixture
def create_nsqlookupd(tmp_path):
    def create(port=4160, http_port=4161):
        return running(Server("nsqlookupd", port, http_port, tmp_path / f"{port}.log", ()))

    return create


@pytest.fixture
async def event_loop():
    """ansq's tests ask for it, and pytest-asyncio does not have it."""
    return asyncio.get_running_loop()


@pytest.fixture
async def nsqd(create_nsqd):
    async with create_nsqd() as server:
        yield server


@pytest.fixture(autouse=True)
def read_reset_as_end(monkeypatch):
    """ansq spins forever on a connection that was reset, as one is when nsqd stops with input unread."""
    monkeypatch.setattr(asyncio.StreamReader, "set_exception", lambda reader, _error: reader.feed_eof())


@pytest.fixture
def wait_for(monkeypatch):
    """Also waits for readers to subscribe: ansq lists a connection earlier, and fails if nsqd stops in between."""
    connect = Reader.connect_to_nsqd
    connecting = 0

    async def counted(*args, **kwargs):
        nonlocal connecting
        connecting += 1
        try:
            return await connect(*args, **kwargs)
        finally:
            connecting -= 1

    monkeypatch.setattr(Reader, "connect_to_nsqd", counted)
    return lambda holds: until(lambda: connecting == 0 and holds())
