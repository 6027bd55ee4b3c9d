"""The fork server's record of its child processes. It also reaps the orphans that they leave."""

import itertools
import os
import signal
import sys
import time
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass

_REAP_TIMEOUT = 5.0
"""A killed process lives on while it waits for a hung disk."""
_CANCEL_TIMEOUT = 2.0
"""How long the children of a dead worker have to cancel their queries and end themselves."""
_PR_SET_CHILD_SUBREAPER = 36


def kill_with_group(pid: int) -> None:
    for kill in os.killpg, os.kill:  # It may not have made its group yet.
        with suppress(OSError):
            kill(pid, signal.SIGKILL)


def adopt_orphans() -> None:
    """Become the parent of the programs that outlive a child.

    They would go to the first process, which in a container is often the worker. That cannot reap
    them, since it cannot tell them from processes whose status the application waits for.
    """
    if sys.platform == "linux":
        with suppress(ImportError, OSError, AttributeError):  # Some builds lack ctypes.
            import ctypes

            ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, *map(ctypes.c_ulong, (1, 0, 0, 0)))


@dataclass(slots=True)
class _Process:
    pid: int
    exit_code: int | None = None
    has_group: bool = True
    """Once it is reaped and its group is empty, its id may be another process's."""

    def kill(self) -> None:
        if self.exit_code is None:
            kill_with_group(self.pid)
        else:
            self.signal_group(signal.SIGKILL)

    def signal_group(self, number: int) -> None:
        try:
            if self.has_group:
                os.killpg(self.pid, number)
        except OSError:
            self.has_group = False


class Children:
    """The worker knows a child by a serial number, which unlike a process id is never reused."""

    def __init__(self) -> None:
        self._numbers = itertools.count()
        self._processes: dict[int, _Process] = {}

    def add(self, pid: int) -> int:
        self._processes[number := next(self._numbers)] = _Process(pid)
        return number

    def reap(self) -> None:
        """Collect every process that has ended, and keep the exit codes of the children."""
        with suppress(ChildProcessError):
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                for process in self._processes.values():
                    if process.pid == ended[0] and process.exit_code is None:
                        process.exit_code = os.waitstatus_to_exitcode(ended[1])
        for process in self._processes.values():
            if process.exit_code is not None:
                process.signal_group(0)

    def kill(self, number: int) -> int:
        """Kill a child with its subprocesses, and return its exit code."""
        process = self._processes[number]
        process.kill()
        self._wait_for([process], _REAP_TIMEOUT)
        del self._processes[number]
        return -signal.SIGKILL if process.exit_code is None else process.exit_code

    def close(self) -> None:
        processes = self._processes.values()
        self._wait_for(processes, _CANCEL_TIMEOUT)
        for process in processes:
            process.kill()
        self._wait_for(processes, _REAP_TIMEOUT)

    def _wait_for(self, processes: Collection[_Process], seconds: float) -> None:
        end = time.monotonic() + seconds
        while any(one.exit_code is None for one in processes) and time.monotonic() < end:
            time.sleep(0.002)
            self.reap()
