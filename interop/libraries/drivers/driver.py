"""Uses the Python library as the scenarios ask. ../driver.ts describes the protocol."""

import asyncio
import json
import math
import os
import signal
import ssl
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

from series import measure

import tsq

OPTION_NAMES = {
    "reuseId": "reuse_id",
    "skipIfTaken": "skip_if_taken",
    "allowFailedChildren": "allow_failed_children",
}


def with_times(given: dict[str, Any]) -> dict[str, Any]:
    for field, option in ("delayMs", "delay"), ("maxRunTimeMs", "max_run_time"):
        if field in given:
            given[option] = timedelta(milliseconds=given.pop(field))
    for field, option in OPTION_NAMES.items():
        if field in given:
            given[option] = given.pop(field)
    if given.get("data") == "NaN":
        given["data"] = math.nan
    if "children" in given:
        given["children"] = [tsq.NewJob(**with_times(one)) for one in given["children"]]
    if "atMs" in given:
        given["delay"] = datetime.fromtimestamp(given.pop("atMs") / 1000, UTC)
    return given


language, config = sys.argv[1], json.loads(sys.argv[2])
topic = config["topic"]
tls = config.get("ca")
if "cert" in config:
    tls = ssl.create_default_context(cafile=tls)
    tls.load_cert_chain(config["cert"], config["key"])
connection = {"url": config["urls"], "secret": config.get("secret"), "tls": tls}
for option in "lease", "timeout":
    if f"{option}Ms" in config:
        connection[option] = timedelta(milliseconds=config[f"{option}Ms"])
schedules = {
    name: tsq.Schedule(**with_times(one)) for name, one in config.get("schedules", {}).items()
}
postponed: set[str] = set()
is_async = language == "asyncio"
client: Any = (tsq.AsyncClient if is_async else tsq.Client)(**connection)
new_queue: Any = partial(
    tsq.AsyncQueue if is_async else tsq.Queue,
    topic,
    retry=config.get("retry"),
    order_by=config.get("orderBy"),
    keep_results=config.get("keepResults"),
    settings=config.get("settings"),
    schedules=schedules if "schedules" in config else None,
    **({"attempts": config["attempts"]} if "attempts" in config else {}),
    **connection,
)
queue = new_queue()


def result_of(call: Any) -> Any:
    return asyncio.run(call) if is_async else call


def say(event: str, subject: str, **details: object) -> None:
    details["atMs"] = time.time_ns() // 1_000_000
    os.write(1, f"{event} {language} {subject} {json.dumps(details)}\n".encode())


def begin(job: tsq.Job) -> None:
    say("begin", job.data["to"], id=job.id, key=job.key, name=job.name, attempts=job.attempts)
    if "progress" in job.data:
        job.update_progress(job.data["progress"])
    time.sleep(job.data.get("blockMs", 0) / 1000)
    if job.data.get("crash"):
        os.kill(os.getpid(), signal.SIGKILL)


def steps(job: tsq.Job) -> Iterator[float]:
    """The pauses that make up a job's work."""
    deadline = time.monotonic() + job.data.get("ms", 0) / 1000
    has_seen_shutdown = False
    while (left := deadline - time.monotonic()) > 0:
        if job.stopping and not has_seen_shutdown:
            has_seen_shutdown = True
            say("stopping", job.data["to"])
        yield min(left, 0.02)


def end(job: tsq.Job) -> object:
    say("end", job.data["to"])
    if "error" in job.data:
        raise ValueError(job.data["error"])
    if "reject" in job.data:
        raise tsq.Reject(job.data["reject"])
    if "panic" in job.data:
        sys.exit(job.data["panic"])
    if "postponeMs" in job.data and job.data["to"] not in postponed:
        if job.data.get("postponeOnce"):
            postponed.add(job.data["to"])
        response = tsq.HoldQueue if job.data.get("holdsQueue") else tsq.Postpone
        raise response(job.data["postponeMs"] / 1000)
    return job.data.get("result", "x" * job.data.get("resultBytes", 0))


def run_job(job: tsq.Job) -> object:
    begin(job)
    for pause in steps(job):
        if job.lease_lost:
            say("lost", job.data["to"])
            return job.data.get("partial")
        try:
            time.sleep(pause)
        except BaseException:  # This is how a handler in a child process is stopped.
            say("lost", job.data["to"])
            raise
    return end(job)


async def run_job_async(job: tsq.Job) -> object:
    begin(job)
    try:
        for pause in steps(job):
            await asyncio.sleep(pause)
    except asyncio.CancelledError:
        say("lost", job.data["to"])
        if "partial" in job.data:
            return job.data["partial"]
        raise
    return end(job)


def show(message: tsq.Message) -> None:
    say("message", message.body.hex(), id=message.id, key=message.key, headers=message.headers)


class RecordingCursor:
    def __init__(self) -> None:
        self.statements: list[object] = []

    def execute(self, text: str, values: list[str]) -> None:
        self.statements.append({"text": text % "$1", "values": values})


def describe(added: tsq.Added, given: dict[str, Any]) -> object:
    fields = {"id": added.id, "duplicate": added.duplicate}
    return fields | ({"status": added.status} if given.keys() & {"replace", "reuse_id"} else {})


def describe_job(job: tsq.FoundJob | None) -> object:
    if job is None:
        return None
    times = {
        name: round(value.timestamp() * 1000)
        for name, value in vars(job).items()
        if isinstance(value, datetime)
    }
    children = job.children and vars(job.children)
    return vars(job) | times | {"running": describe_job(job.running), "children": children}


def wait_for(id: str, seconds: float | None = None) -> object:
    try:
        return {"result": queue.result(id, timeout=seconds)}
    except tsq.ResultError as error:
        return {"reason": error.reason}


async def wait_for_async(id: str, seconds: float | None = None) -> object:
    try:
        return {"result": await queue.result(id, timeout=seconds)}
    except tsq.ResultError as error:
        return {"reason": error.reason}


def wait_for_all(ids: list[str]) -> object:
    async def gather() -> object:
        return await asyncio.gather(*map(wait_for_async, ids))

    if is_async:
        return asyncio.run(gather())
    with ThreadPoolExecutor(len(ids)) as pool:
        return list(pool.map(wait_for, ids))


def watch(id: str, cancels: bool = False) -> object:
    seen = []

    async def watch_async() -> None:
        async for job in queue.watch(id):
            seen.append(describe_job(job))
            if cancels and len(seen) == 1:
                await queue.cancel(id, running=True)

    if is_async:
        asyncio.run(watch_async())
        return seen
    for job in queue.watch(id):
        seen.append(describe_job(job))
        if cancels and len(seen) == 1:
            queue.cancel(id, running=True)
    return seen


def perform(call: str, **given: Any) -> object:
    given = with_times(given)
    if call == "result":
        seconds = given["waitMs"] / 1000 if "waitMs" in given else None
        return result_of((wait_for_async if is_async else wait_for)(given["id"], seconds))
    if call == "results":
        return wait_for_all(**given)
    if call == "watch":
        return watch(**given)
    if call == "cancelRunning":
        return result_of(queue.cancel(**given, running=True))
    if call == "add":
        return describe(result_of(queue.add(**given)), given)
    if call == "addInTransaction":
        # A queue that uses the outbox needs a connection for its other calls, and there is none.
        writer = new_queue(outbox_table=config.get("outboxTable"))
        result_of(writer.add(**given, transaction=(cursor := RecordingCursor())))
        return cursor.statements
    if call == "addBulk":
        results = result_of(queue.add_bulk(tsq.NewJob(**with_times(one)) for one in given["jobs"]))
        return [describe(*pair) for pair in zip(results, given["jobs"], strict=True)]
    if call in ("cancel", "promote", "retry", "rerun", "drop", "update", "pause", "resume"):
        return result_of(getattr(queue, call)(**given))
    if call == "children":
        return [describe_job(job) for job in result_of(queue.children_of(**given))]
    if call == "schedule":
        schedule = tsq.Schedule(given["data"], cron=given["cron"], missed="all")
        return result_of(queue.schedule(given["id"], schedule))
    if call == "unschedule":
        return "removed" if result_of(queue.unschedule(**given)) else "not_found"
    if call == "listSchedules":
        return [one.id for one in result_of(queue.list_schedules()).schedules]
    if call == "counts":
        return vars(result_of(queue.counts())) | {"records_since": None}
    if call == "isPaused":
        return result_of(queue.is_paused())
    if call == "recordsSince":
        since = result_of(queue.records_since())
        return since and round(since.timestamp() * 1000)
    if call == "hold":
        return result_of(queue.hold(given.get("delay")))
    if call == "list":
        page = result_of(queue.list(**given))
        return vars(page) | {"jobs": [describe_job(job) for job in page.jobs]}
    if call == "measure":
        return measure(queue, **given)
    if call == "declare":
        return result_of(client.declare(topic, **given))
    if call == "publish":
        result_of(client.publish(topic, bytes.fromhex(given.pop("hex")), **given))
        return None
    return describe_job(result_of(queue.find(**given)))


if "channel" in config:
    result_of(client.consume(topic, config["channel"], show))
elif "concurrency" in config:
    handler = run_job_async if is_async else run_job
    handlers = dict.fromkeys(config["names"], handler) if "names" in config else handler
    limit = config["shutdownMs"] / 1000 if "shutdownMs" in config else None
    options = {name: config[name] for name in ("concurrency", "processes") if name in config}
    result_of(queue.work(handlers, shutdown_timeout=limit, **options))
else:
    for line in sys.stdin:
        try:
            reply = {"value": perform(**json.loads(line))}
        except tsq.TsqError as error:
            is_unavailable = isinstance(error, tsq.UnavailableError)
            reply = {"code": error.code, "isUnavailable": is_unavailable, "message": str(error)}
        except ValueError as error:
            reply = {"message": str(error)}
        print(json.dumps(reply), flush=True)
