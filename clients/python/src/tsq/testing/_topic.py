"""A topic of `FakeServer`, which keeps its jobs in memory and answers calls as nsqd does."""

import json
from base64 import b64decode, b64encode
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from itertools import count

from .._calls.children import NEEDS_RESULTS, problem_with
from .._calls.effects import useless_key, uses_keys
from .._calls.following import Updates
from .._calls.hold import Hold
from .._calls.operations import change, find
from .._calls.outgoing import SKIP_HEADER, Outgoing, settings_for
from .._calls.schedules import OPERATIONS as SCHEDULE_OPERATIONS
from .._calls.taken_ids import Status, results_of
from .._errors import RefusedError
from .._found import FoundJob
from .._http.waiting import Waiter
from .._models import PENDING, Added, AddStatus, JobState, Json, Notices, new_added
from ._content import content_of, has_other_due_time
from ._schedules import FakeSchedules
from ._updates import FakeUpdates

_JOB_ID_SECONDS = 3600
_MESSAGE_ID_SECONDS = 300
_numbers = count(1)


@dataclass
class Clock:
    now: float


@dataclass(eq=False)
class Entry:
    job: Outgoing
    number: int
    added: float
    due: float
    state: JobState = "waiting"
    """A delayed job is a waiting one that is not due."""
    attempts: int = 0
    error: str | None = None
    ended: float | None = None
    earlier: Entry | None = None
    """The job that had its id before."""
    is_replaced: bool = False
    """Whether it was replaced during its latest run."""
    has_held: bool = False
    """Whether its last run has held the queue, so that it runs first afterwards."""
    notices: Notices = field(default_factory=Notices)
    """Those of its latest run."""
    content: object = None
    """What a later job with its id is compared with."""
    on_cancelled: Callable[[], object] | None = None
    children: list[Entry] | None = None
    """The latest run of each child."""

    @property
    def pending_children(self) -> list[Entry]:
        return [one for one in self.children or () if one.state in PENDING]

    def is_due(self, now: float) -> bool:
        return self.due <= now and not self.pending_children

    @property
    def failed_child(self) -> str | None:
        """Why the job must not run, once its children have ended."""
        if self.pending_children or self.job.headers.get("##allow_failed_children") == "true":
            return None
        failed = (one for one in self.children or () if one.problem is not None)
        return next((f"child {one.job.id} {one.problem}" for one in failed), None)

    @property
    def problem(self) -> str | None:
        """For a job that has ended. It is None if the job has succeeded."""
        match self.state:
            case "finished":
                error = (self.notices.result or {}).get("result_error")
                return error and f"has finished, but its result was not stored: {error}"
            case "dead":
                return f"is dead: {self.error}"
            case "dropped":
                return f"was dead, and was dropped: {self.error}"
        return f"was {self.state}"

    @property
    def is_stopping(self) -> bool:
        return self.state == "running" and self.notices.is_cancelled

    @property
    def awaited_run(self) -> Entry | None:
        earlier = self.earlier
        while earlier is not None and earlier.state == "replaced":
            earlier = earlier.earlier
        return earlier if earlier is not None and earlier.state == "running" else None

    def received(self, keeps_result: bool = False) -> Json:
        return {
            "keeps_result": keeps_result,
            "id": self.job.id,
            "published_ms": round(self.added * 1000),
            "key": self.job.key,
            "headers": self.job.headers,
            "attempts": self.attempts + (self.state == "waiting"),
            "body_base64": b64encode(self.job.body),
        }


class FakeTopic:
    """Implements `double.Topic`."""

    def __init__(self, clock: Clock, name: str) -> None:
        self.is_paused = False
        self._held_until = 0.0
        self._clock = clock
        self._name = name
        self._settings: Json = {}
        self._schedules = FakeSchedules()
        self._entries: list[Entry] = []
        self._by_id: dict[str, Entry] = {}

    def pending(self) -> list[Entry]:
        return [entry for entry in self._entries if entry.state == "waiting"]

    @property
    def is_held(self) -> bool:
        return self._held_until > self._clock.now

    @property
    def keeps_results(self) -> bool:
        return self._settings.get("keep_results") in (True, "yes", "true")

    def end_cancelled(self, entry: Entry) -> None:
        entry.state = "cancelled"
        if self._by_id.get(entry.job.id) is entry:
            del self._by_id[entry.job.id]

    def requeue(self, entry: Entry) -> None:
        """A replaced run gets no further attempt, and is dead instead."""
        if not entry.is_replaced:
            entry.state = "waiting"
            return
        entry.state, entry.ended = "dead", self._clock.now

    def fail_parents(self, child: Entry | None = None) -> None:
        """Make each waiting parent dead that has a failed child, or only the parent of `child`."""
        for entry in self._entries:
            if entry.state != "waiting" or not entry.children:
                continue
            if (child is None or child in entry.children) and (error := entry.failed_child):
                entry.state, entry.error, entry.ended = "dead", error, self._clock.now

    def hold_for(self, seconds: float) -> None:
        self._held_until = max(self._held_until, self._clock.now + seconds)

    def configure(self, settings: Json) -> None:
        self._settings |= {name.replace("-", "_"): value for name, value in settings.items()}

    @property
    def _takes_keys(self) -> bool:
        return self._settings.get("order_by") is not None or self._settings.get("fair_by") == "key"

    def check_schedules(self, declared: dict[str, Json]) -> None:
        for name, schedule in declared.items():
            if schedule.get("key") and not self._takes_keys:
                problem = f"the key of schedule {self._name}.{name} orders nothing"
                advice = "omit the key, or give the queue order_by=key"
                raise RefusedError("INVALID_SCHEDULE", f"{problem}; {advice}")

    def publish(self, messages: list[Outgoing], transaction: object) -> list[Added]:
        if any(one.key for one in messages) and not self._takes_keys:
            problem = f"the key orders nothing, because topic {self._name} has no order_by"
            raise RefusedError("KEY_UNUSED", f'{problem}; declare it with {{"order_by": "key"}}')
        if transaction is not None:
            for one in messages:
                self._store_message(one)
            return [new_added(one.id, "outbox") for one in messages]
        for setting in sorted(settings_for(name for one in messages for name in one.headers)):
            if self._settings.get(setting) is None:
                problem = f"an option has no effect, because topic {self._name} lacks the setting"
                raise RefusedError("OPTION_UNUSED", f"{problem} {setting}; declare it")
        return results_of("message", messages, [self._store_message(one) for one in messages])

    def _store_message(self, message: Outgoing) -> Status:
        earlier = self._by_id.get(message.id)
        uses_ids = self._settings.get("dedupe_by") not in (False, "off", "body")
        if uses_ids and earlier and self._clock.now - earlier.added < _MESSAGE_ID_SECONDS:
            return self._status_of_repeat(earlier, message)
        self._append(message, message.delay)
        return "added"

    def _status_of_repeat(self, earlier: Entry, job: Outgoing) -> Status:
        skips = SKIP_HEADER in job.headers or "##reuse" in job.headers
        if skips or self._settings.get("dedupe_by", "id") != "id":
            return "duplicate"
        is_same = earlier.content == content_of(job) and not has_other_due_time(job, earlier.job)
        return "duplicate" if is_same else "taken"

    def follow_topic(self, topic: FakeTopic) -> None:
        """For one that stands for a channel: copy the messages that it does not have yet."""
        for entry in topic._entries[len(self._entries) :]:
            self._entries.append(Entry(entry.job, entry.number, entry.added, entry.due))

    def _append(self, job: Outgoing, delay: float | None) -> Entry:
        now = self._clock.now
        entry = Entry(job, next(_numbers), now, now + (delay or 0), earlier=self._by_id.get(job.id))
        entry.content = content_of(job)
        self._by_id[job.id] = entry
        self._entries.append(entry)
        if job.children is not None:
            entry.children = [self._append_child(job, child) for child in job.children]
            entry.job = replace(job, children=None)
        return entry

    def _append_child(self, parent: Outgoing, child: Outgoing) -> Entry:
        headers = child.headers | {"##parent": parent.id}
        job = replace(child, id=f"{next(_numbers):016x}", key=child.key or parent.key)
        return self._append(replace(job, headers=headers), child.delay)

    def _run_again(self, entry: Entry) -> None:
        again = self._append(entry.job, None)
        again.children, again.content = entry.children, entry.content
        for siblings in (one.children or [] for one in self._entries):
            siblings[:] = [again if one is entry else one for one in siblings]

    def _cancel_children(self, entry: Entry) -> None:
        for child in entry.pending_children:
            self._change({"op": "cancel", "running": True}, child)

    async def declare(self, waiter: Waiter) -> None:
        """`configure` has got the settings."""

    async def check_key_in_transaction(self, waiter: Waiter) -> None:
        if not uses_keys(self._settings):
            raise useless_key(self._name)

    async def check_size(self, waiter: Waiter, jobs: list[Outgoing]) -> None:
        """It has no limit, since that of nsqd is a flag."""

    async def order_by(self, waiter: Waiter) -> str:
        return str(self._settings.get("order_by") or "off")

    async def add(self, waiter: Waiter, jobs: list[Outgoing], transaction: object) -> list[Added]:
        if any(one.key for job in jobs for one in job.family):
            await self.check_key_in_transaction(waiter)
        problem = problem_with(self._settings)
        if problem is not None and any(job.children is not None for job in jobs):
            if transaction is not None:
                raise ValueError(problem)
            code = "RESULTS_NOT_KEPT" if problem == NEEDS_RESULTS else "CHILDREN_NOT_SUPPORTED"
            raise RefusedError(code, problem)
        statuses = [self._add(job) for job in jobs]
        return results_of(
            "job", jobs, statuses if transaction is None else ["outbox" for _ in jobs]
        )

    def _add(self, job: Outgoing) -> Status:
        for setting in settings_for(job.headers):  # A queue turns these on.
            self._settings.setdefault(setting, "yes")
        status: AddStatus = "added"
        if (earlier := self._by_id.get(job.id)) is not None:
            is_recent = self._clock.now - earlier.added < _JOB_ID_SECONDS
            is_kept = is_recent and "##reuse" not in job.headers
            is_taken = is_kept or earlier.state in ("waiting", "running")
            if is_taken and not job.replace and not earlier.is_stopping:
                return self._status_of_repeat(earlier, job)
            if earlier.state == "waiting":
                earlier.state = status = "replaced"
                self._cancel_children(earlier)
            elif earlier.state == "running" and job.replace:
                status, earlier.is_replaced = "replaced", True
        self._append(job, job.delay)
        return status

    async def find(self, waiter: Waiter, id: str, transaction: object) -> FoundJob | None:
        return await find(self, waiter, id)

    latest = find

    def follow(self, id: str, kind: str, transaction: object) -> Updates:
        entry = self._by_id.get(id)
        if entry is None and self._keeps_records():
            entry = next((one for one in reversed(self._entries) if one.job.id == id), None)

        def view() -> Json | None:
            if entry is None:
                return None
            return {name: one for name, one in self._view(entry).items() if name != "body_base64"}

        return FakeUpdates(view, kind == "result", self.keeps_results)

    async def cancel_in(self, waiter: Waiter, transaction: object, id: str) -> None:
        await change(self, waiter, "cancel", id)

    async def set_paused(self, waiter: Waiter, is_paused: bool) -> None:
        self.is_paused = is_paused

    async def set_hold(self, waiter: Waiter, hold: Hold | None) -> None:
        if hold is None:
            self._held_until = 0
        else:
            self.hold_for(hold.seconds)

    async def answer(self, waiter: Waiter, call: Json, needs: frozenset[str] = frozenset()) -> Json:
        if call["op"] in SCHEDULE_OPERATIONS:
            return self._schedules.answer(call)
        if call["op"] == "counts":
            return {"counts": self._counts(), **self._records_since()}
        if call["op"] == "list":
            return {"page": self._page(call)}
        if (entry := self._by_id.get(call.get("id") or call["message_id"])) is None:
            return {"outcome": "absent", "result": "not_found"}
        if call["op"] == "children":
            jobs = [_as_child(self._view(one)) for one in entry.children or ()]
            return {"page": {"jobs": jobs, "wait_ms": 1000 if entry.pending_children else None}}
        if (result := self._change(call, entry)) is not None:
            return {"outcome": "done", "result": result}
        job = self._view(entry)
        if entry.state == "waiting" and (run := entry.awaited_run):
            job["running"] = self._view(run)
        return {"outcome": "unchanged", "result": job["state"], "job": job}

    def _change(self, call: Json, entry: Entry) -> str | None:
        """Returns the result, or None if the call does not apply to the job in its state."""
        id = entry.job.id
        match call["op"], self._state_of(entry):
            case "cancel", "waiting" | "delayed":
                self._by_id.pop(id).state = "cancelled"
                self._cancel_children(entry)
                self.fail_parents(entry)
                if (run := entry.awaited_run) is None:
                    return "cancelled"
                self._by_id[id] = run
                return self._change(call, run) or "running"
            case "cancel", "running" if call.get("running"):
                entry.notices.is_cancelled = entry.notices.is_lost = True
                if entry.on_cancelled is not None:
                    entry.on_cancelled()
                return "stopping"
            case "replace", "waiting" | "delayed":
                self._update(call, entry)
                return "replaced"
            case "promote", "delayed" if entry.pending_children:
                raise RefusedError("WAITS_FOR_CHILDREN", "the job runs when its children end")
            case "promote", "delayed":
                entry.due = self._clock.now
                return "promoted"
            case "retry", "dead":
                self._entries.remove(entry)
                self._run_again(entry)
                return "retried"
            case "rerun", "finished" if self._keeps_records():
                self._run_again(entry)
                return "added"
            case "drop", _ if dead := [one for one in self._in("dead") if one.job.id == id]:
                for one in dead:
                    one.state = "dropped"
                if entry in dead:
                    del self._by_id[id]
                return "dropped"
        return None

    def _update(self, call: Json, entry: Entry) -> None:
        body = call["body"].encode() if "body" in call else b64decode(call["body_base64"])
        headers = json.loads(call.get("headers_json", "{}"))
        delay = call.get("delay_ms", 0) / 1000
        # The server's clock is not the one that has given `delay_ms`.
        if delay and "##due" in headers:
            delay = max(int(headers["##due"]) / 1000 - self._clock.now, 0)
        earlier, entry.state = entry.job, "replaced"
        self._append(
            Outgoing(body, earlier.id, earlier.key, delay, headers, True, None, None), delay
        )

    def _keeps_records(self) -> bool:
        return self.keeps_results or self._settings.get("keep_finished") not in (
            None,
            0,
            "0",
            "off",
        )

    def _state_of(self, entry: Entry) -> JobState:
        if entry.state == "waiting" and (not entry.is_due(self._clock.now) or entry.awaited_run):
            return "delayed"
        return entry.state

    def _in(self, *states: str) -> list[Entry]:
        return [entry for entry in self._entries if self._state_of(entry) in states]

    def _view(self, entry: Entry) -> Json:
        job, state = entry.job, self._state_of(entry)
        ended_ms = None if entry.ended is None else entry.ended * 1000
        fields: Json = {
            "id": job.id,
            "message_id": f"{entry.number:016x}",
            "state": state,
            "outcome": "completed" if state == "finished" else None,
            "attempts": entry.attempts,
            "added": entry.added * 1000,
            "due": None if entry.pending_children else entry.due * 1000,
            "parent": job.headers.get("##parent"),
            "died": ended_ms if state == "dead" else None,
            "finished": ended_ms if state == "finished" and self._keeps_records() else None,
            "error": entry.error,
            "name": job.headers.get("name"),
            "key": job.key,
            "priority": int(job.headers.get("##priority", 0)),
            "body_base64": b64encode(job.body).decode(),
            "headers_json": json.dumps(job.headers | {"##id": job.id}),
        }
        if entry.children is not None:
            total = len(entry.children)
            fields["children"] = {"total": total, "ended": total - len(entry.pending_children)}
        if state == "running":
            fields["progress_json"] = entry.notices.progress
            fields["stopping"] = entry.notices.is_cancelled or None
        elif state == "finished":
            fields |= entry.notices.result or {}
        return {name: value for name, value in fields.items() if value is not None}

    def _counts(self) -> Json:
        states = [*PENDING, "dead", *(["finished"] if self._keeps_records() else [])]
        parents = sum(bool(entry.pending_children) for entry in self.pending())
        others = {"paused": self.is_paused, "waiting_for_children": parents}
        return {state: len(self._in(state)) for state in states} | others

    def _records_since(self) -> Json:
        ends = [entry.ended for entry in self._in("finished") if entry.ended is not None]
        return {"records_since": min(ends) * 1000} if ends and self._keeps_records() else {}

    def _page(self, call: Json) -> Json:
        state = call["state"]
        if state == "finished" and not self._keeps_records():
            return {"jobs": [], "complete": False, "warnings": ["keep_finished is not set"]}
        sign = -1 if state == "finished" else 1
        entries = [
            entry
            for entry in self._in(*(PENDING if state == "pending" else [state]))[::sign]
            if ("after" not in call or sign * entry.number > sign * int(call["after"]))
            and ("name" not in call or entry.job.headers.get("name") == call["name"])
            and ("where" not in call or _matches(call["where"], entry.job.body))
        ]
        shown = entries[: call["limit"]]
        page = {"jobs": [self._view(entry) for entry in shown], "complete": True, "warnings": []}
        return page | ({"next": str(shown[-1].number)} if len(shown) < len(entries) else {})


def _matches(where: str, body: bytes) -> bool:
    path, separator, wanted = where.partition("=")
    if not separator or not path.startswith("json:/"):
        raise RefusedError("INVALID_CALL", "a FakeServer reads where only as json:/path=value")
    try:
        value = json.loads(body)
        for step in path.split("/")[1:]:
            name = step.replace("~1", "/").replace("~0", "~")
            value = value[int(name)] if isinstance(value, list) else value[name]
    except LookupError, TypeError, ValueError:
        return False
    return (value if isinstance(value, str) else json.dumps(value)) == wanted


def _as_child(job: Json) -> Json:
    if "result_error" not in job:
        return job
    return job | {"state": "lost", "outcome": None, "error": job["result_error"]}
