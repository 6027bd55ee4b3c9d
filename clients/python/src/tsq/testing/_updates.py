"""How a `FakeServer` answers a wait for a result, and a watch."""

import time
from collections.abc import Callable

from .._calls.following import refusal_of
from .._http.waiting import Waiter
from .._models import PENDING, Json

_POLL = 0.002
_PATIENCE = 5.0
"""A job that stays waiting for this long has nobody to run it."""


class FakeUpdates:
    """Implements `following.Updates`. Another thread or task may run the job meanwhile."""

    def __init__(self, view: Callable[[], Json | None], is_for_result: bool, is_kept: bool) -> None:
        self._view = view
        self._is_for_result = is_for_result
        self._is_kept = is_kept
        self._told: Json | None = None

    async def next(self, waiter: Waiter, deadline: float) -> Json | None:
        if self._is_for_result and not self._is_kept:
            detail = "the queue does not keep results"
            raise refusal_of({"code": "RESULTS_NOT_KEPT", "detail": detail})
        began = time.monotonic()
        while (job := self._view()) is not None and job == self._told:
            if (now := time.monotonic()) >= deadline:
                return None
            if job["state"] != "running" and now - began > _PATIENCE:
                advice = "call its run() first, or on another thread or task"
                raise RuntimeError(f"a FakeServer has no workers, so the job would wait; {advice}")
            await waiter.sleep(_POLL)
        if job is None:
            return _failed({}, "not_found", "there is no such job")
        self._told, state = job, job["state"]
        if state in PENDING:
            return {"outcome": "changed", "job": job}
        ended = {"job": job}
        if state != "finished":
            cause = f": {job['error']}" if "error" in job else ""
            return _failed(ended, state, f"the job is {state}{cause}")
        if "result_error" in job:
            return _failed(ended, "invalid_result", job["result_error"])
        if "result_json" not in job:
            return _failed(ended, "no_result", "the job began before results were kept")
        return {"outcome": "ended", **ended}

    def close(self) -> None:
        """It holds nothing."""


def _failed(fields: Json, reason: str, detail: str) -> Json:
    return {"outcome": "ended", "failure": {"reason": reason, "detail": detail}, **fields}
