"""Waits for a thread or a process that a handler has returned, so that its job ends with it."""

import asyncio
import functools
from typing import Any

_POLL_SECONDS = 0.02
"""Polling can be cancelled at a job's limit on run time, unlike `join()` on another thread."""

# By name, since a worker should not have to import multiprocessing.
_THREAD = "threading.Thread"
_POPEN = "subprocess.Popen"
_PROCESS = "multiprocessing.process.BaseProcess"
_POOL_RESULT = "multiprocessing.pool.ApplyResult"


@functools.lru_cache(maxsize=256)
def _kind_of(cls: type) -> str | None:
    names = (f"{base.__module__}.{base.__name__}" for base in cls.__mro__)
    return next((one for one in names if one in (_THREAD, _POPEN, _PROCESS, _POOL_RESULT)), None)


def is_background_work(value: object) -> bool:
    cls: type = type(value)
    return _kind_of(cls) is not None


async def wait_for(work: Any) -> object:
    """Raises if the work was never started, or if its process or its pool reports a failure."""
    cls: type = type(work)
    kind = _kind_of(cls)
    if kind == _POOL_RESULT:
        while not work.ready():
            await asyncio.sleep(_POLL_SECONDS)
        return work.get()
    if kind != _POPEN and work.ident is None:
        raise TypeError(f"the handler has returned a {cls.__name__} that nothing starts")
    if kind == _POPEN and (work.stdout or work.stderr):
        advice = "call communicate(), or use subprocess.run()"
        raise TypeError(f"the handler has returned a Popen whose output nothing reads; {advice}")
    while work.poll() is None if kind == _POPEN else work.is_alive():
        await asyncio.sleep(_POLL_SECONDS)
    if kind != _THREAD and (code := work.returncode if kind == _POPEN else work.exitcode):
        raise ChildProcessError(f"the process that the handler has returned has exited with {code}")
    return None
