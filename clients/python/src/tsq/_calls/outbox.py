"""Writes and reads the outbox table, as part of the application's PostgreSQL transaction."""

import inspect
import json
import re
import sys
import uuid
from collections.abc import Iterator
from contextlib import closing, suppress
from datetime import UTC, datetime
from typing import Any

from .._errors import ResultError
from .._found import ChildCounts, FoundJob, read_found
from .._http.waiting import AsyncWaiter, Waiter
from .._models import Json, encode_json
from .._runtime import log, printable
from .children import family_in
from .outgoing import DUE_TOLERANCE_MS, Outgoing

DEFAULT_TABLE = "tsq_outbox"
_TABLE = re.compile(r"([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,55}")
_MAX_ID_BYTES = 256
_STATEMENT_CHARACTERS = 4 * 2**20
_OTHER_DRIVERS = {"aiosqlite", "MySQLdb", "pymysql", "redis", "sqlite3"}
_CANCELLATION = "a cancellation, on a topic without track_ids"
"""The body of a row that cancels a job. A queue's topic never delivers it."""

# All rows are one parameter, because drivers differ in how they name and encode parameters.
_INSERT = """INSERT INTO {table} (topic, body, body_bytes, key, id, headers, deliver_at)
SELECT job ->> 'topic', job ->> 'body', decode(job ->> 'bytes', 'hex'),
  job ->> 'key', job ->> 'id', job -> 'headers',
  clock_timestamp() + CAST(job ->> 'delay' AS float8) * interval '1 second'
FROM json_array_elements(CAST(CAST({parameter} AS text) AS json))
  WITH ORDINALITY AS given (job, number)
ORDER BY number"""

# The result is one text too, because drivers differ in how they decode rows.
_SELECT = """SELECT CAST(coalesce(json_agg(json_build_object('key', key, 'body', body,
  'headers', headers, 'due', extract(epoch FROM deliver_at)) ORDER BY seq), '[]') AS text) AS found
FROM {table}, CAST(CAST({parameter} AS text) AS json) AS job
WHERE topic = job ->> 'topic' AND id = job ->> 'id'"""

_SELECT_SET_ASIDE = """SELECT CAST((SELECT json_build_object('key', key, 'body', body,
  'headers', headers, 'due', NULL, 'reason', reason, 'failed', extract(epoch FROM failed_at))
FROM {failed}, CAST(CAST({parameter} AS text) AS json) AS job
WHERE topic = job ->> 'topic' AND id = job ->> 'id' AND headers -> '##cancel' IS NULL
ORDER BY seq DESC LIMIT 1) AS text) AS found"""

_HAS_WRITTEN = """SELECT txid_current_if_assigned() IS NOT NULL AS found
WHERE CAST({parameter} AS text) IS NOT NULL"""

_UNDEFINED_TABLE = "42P01"
_CLOCK_SKEW_SECONDS = 1
"""How far the clock that dates a job may be ahead of the database's."""


class SetAside:
    """A job that the relay has moved to the table of failed rows, and nsqd has never received."""

    def __init__(self, id: str, row: Json) -> None:
        self._headers: Json = row["headers"] or {}
        self._job = _job_of(id, row, self._headers)
        self._reason = printable(row["reason"])
        self._failed: float = row["failed"]

    def check(self, view: Json | None) -> None:
        """Raise unless nsqd's job is this one, or was added after this one was set aside."""
        if view is None:
            return
        found, content = read_found(view), _content_of(self._job)
        if content and content == _content_of(found) and not self._states_other_time(view):
            return
        if found.added and found.added.timestamp() > self._failed + _CLOCK_SKEW_SECONDS:
            return
        detail = f'the relay has set it aside (see "tsq outbox status"): {self._reason}'
        error = ResultError(self._job.id, "not_found", detail)
        error._set_aside = self._job
        raise error

    def _states_other_time(self, view: Json) -> bool:
        """The job's own `due` would not do, because it changes with the job's state."""
        held = json.loads(view.get("headers_json", "{}"))
        try:
            return abs(int(self._headers["##due"]) - int(held["##due"])) > DUE_TOLERANCE_MS
        except KeyError, TypeError, ValueError:
            return False


def _content_of(job: FoundJob) -> str | None:
    """None if not all of it is known."""
    if job.data is None or job.children is not None:
        return None
    return json.dumps([job.data, job.name, job.key], sort_keys=True)


class Outbox:
    def __init__(self, topic: str, table: str) -> None:
        if not isinstance(table, str) or not _TABLE.fullmatch(table):
            rule = 'name or schema.name, in lower-case letters, digits and "_"'
            raise ValueError(f"outbox_table must be {rule}, not {table!r}")
        self._topic = topic
        self._table = ".".join(f'"{part}"' for part in table.split("."))
        self._failed = f'{self._table[:-1]}_failed"'

    async def write(self, waiter: Waiter, transaction: object, jobs: list[Outgoing]) -> None:
        """An invalid job is refused before any SQL runs, so the transaction stays usable."""
        await self._insert(waiter, transaction, [*self._rows(job) for job in jobs])

    async def publish(self, waiter: Waiter, transaction: object, messages: list[Outgoing]) -> None:
        """Like `write`, for events. They have no token, by which the relay knows a job."""
        rows = [self._row(m) | {"headers": m.headers, "delay": m.delay or None} for m in messages]
        await self._insert(waiter, transaction, rows)

    async def _insert(self, waiter: Waiter, transaction: object, given: list[Json]) -> None:
        rows = [encode_json(row) for row in given]
        start = size = 0
        for end, row in enumerate(rows, 1):
            size += len(row)
            if size < _STATEMENT_CHARACTERS and end < len(rows):
                continue
            await self._execute(waiter, transaction, _INSERT, f"[{','.join(rows[start:end])}]")
            start, size = end, 0

    async def cancel(self, waiter: Waiter, transaction: object, id: str) -> None:
        _check_texts(id, None)
        row: Json = {"topic": self._topic, "body": _CANCELLATION, "id": id}
        row["headers"] = {"##cancel": str(uuid.uuid4())}
        await self._execute(waiter, transaction, _INSERT, encode_json([row]))

    async def find(self, waiter: Waiter, transaction: object, id: str) -> FoundJob | None:
        """What an id's rows amount to: a job in the state `outbox` or `cancelled`."""
        _check_texts(id, None)
        job = encode_json({"topic": self._topic, "id": id})
        result = await self._execute(waiter, transaction, _SELECT, job)
        found = None
        for row in json.loads(result["found"] if isinstance(result, dict) else result[0]):
            headers = row["headers"] or {}
            # A second add is a duplicate, and changes nothing.
            if (
                not found
                or found.state == "cancelled"
                or headers.keys() & {"##cancel", "##replace"}
            ):
                found = _job_of(id, row, headers)
        return found

    async def find_set_aside(self, waiter: Waiter, transaction: object, id: str) -> SetAside | None:
        """The latest such job with this id. Rows move here from the outbox, so read that first."""
        job = encode_json({"topic": self._topic, "id": id})
        try:
            result = await self._send(waiter, transaction, _SELECT_SET_ASIDE, job)
        except Exception as error:
            error.add_note(f"tsq needs SELECT on {self._failed}, to see jobs that were set aside")
            raise
        text = result["found"] if isinstance(result, dict) else result[0]
        return None if text is None else SetAside(id, json.loads(text))

    async def has_job(self, id: str, transaction: object, waiter: Waiter) -> bool:
        """For a caller that waits until the relay has taken the job."""
        if (row := await self.find(waiter, transaction, id)) is None or row.state != "outbox":
            return False
        result = await self._execute(waiter, transaction, _HAS_WRITTEN, "")
        if result["found"] if isinstance(result, dict) else result[0]:
            problem = "the relay cannot publish a job before its transaction has committed"
            raise RuntimeError(f"{problem}; commit before you wait for job {id!r}")
        return True

    def _row(self, job: Outgoing) -> Json:
        _check_texts(job.id, job.key, *job.headers, *job.headers.values())
        row = {"topic": self._topic, "key": job.key, "id": job.id}
        with suppress(UnicodeDecodeError):
            if b"\0" not in job.body:  # PostgreSQL's text cannot hold that.
                return row | {"body": job.body.decode()}
        return row | {"bytes": job.body.hex()}

    def _rows(self, job: Outgoing) -> Iterator[Json]:
        row = self._row(job)
        # A row that is due beyond nsqd's limit waits in the outbox, and the job that it replaces
        # must not run meanwhile.
        if job.replace and job.delay:
            yield row | {"headers": {"##cancel": str(uuid.uuid4())}}
        # With a token, a relay that publishes a row again repeats nothing.
        headers = job.headers | {"##replace" if job.replace else "##once": str(uuid.uuid4())}
        if job.replace == "after":
            headers["##after"] = "true"
        yield row | {"headers": headers, "delay": job.delay or None}

    async def _execute(self, waiter: Waiter, transaction: Any, statement: str, value: str) -> Any:
        """Run a statement with one parameter. Returns the row of a query."""
        try:
            return await self._send(waiter, transaction, statement, value)
        except Exception as error:
            # The driver's own error passes, because the application may catch its type.
            cause = getattr(error, "orig", None) or error
            if _UNDEFINED_TABLE in (getattr(cause, name, None) for name in ("sqlstate", "pgcode")):
                advice = "run tsq outbox create, and pass its --table as the option outbox_table"
                log.error("the outbox %s does not exist; %s", self._table, advice)
            raise

    async def _send(self, waiter: Waiter, transaction: Any, statement: str, value: str) -> Any:
        if not hasattr(transaction, "execute") and hasattr(transaction, "cursor"):
            with closing(transaction.cursor()) as cursor:
                return await self._send(waiter, cursor, statement, value)
        # A pool would run the statement outside the application's transaction.
        if not hasattr(transaction, "execute") or hasattr(transaction, "acquire"):
            kind = type(transaction).__name__
            raise TypeError(
                f"transaction must be a connection, a cursor or a session, not a {kind}"
            )

        def text(parameter: str) -> str:
            return statement.format(table=self._table, failed=self._failed, parameter=parameter)

        packages = {base.__module__.partition(".")[0] for base in type(transaction).__mro__}
        if others := packages & _OTHER_DRIVERS:
            raise TypeError(f"transaction must belong to PostgreSQL, not to {others.pop()}")
        if "asyncpg" in packages:
            return await _completed(waiter, transaction.fetchrow(text("$1"), value))
        if "sqlalchemy" in packages:
            sent = transaction.execute(
                sys.modules["sqlalchemy"].text(text(":value")), {"value": value}
            )
        else:
            sent = transaction.execute(text("%s"), [value])
        result = await _completed(waiter, sent)
        if statement is _INSERT:
            return None
        # A cursor of psycopg 2 returns nothing, and has the rows itself.
        return await _completed(waiter, (transaction if result is None else result).fetchone())


async def _completed(waiter: Waiter, result: Any) -> Any:
    if not inspect.iscoroutine(result):
        return result
    if not isinstance(waiter, AsyncWaiter):
        result.close()
        raise TypeError("an asynchronous transaction needs an AsyncQueue or an AsyncClient")
    return await result


def check_topic_name(topic: str) -> None:
    """nsqd sees a row only after its transaction has committed."""
    if len(topic) > 64 or not re.fullmatch(r"[A-Za-z0-9._-]+(#ephemeral)?", topic):
        raise ValueError(f'topic must have 1 to 64 letters, digits, ".", "_" and "-": {topic!r}')


def _check_texts(id: str, key: str | None, *headers: str) -> None:
    for text in id, key or "", *headers:
        if not isinstance(text, str) or "\0" in text:
            raise ValueError(f"ids, keys and headers must be strings without NUL, not {text!r}")
    if not id or any(len(text.encode()) > _MAX_ID_BYTES for text in (id, key or "")):
        raise ValueError(f"an id or a key must have 1 to {_MAX_ID_BYTES} bytes")


def _job_of(id: str, row: Json, headers: Json) -> FoundJob:
    data = family = None
    with suppress(ValueError):  # Another client's body may not be JSON.
        family = family_in(row["body"] or "", headers)
        data = json.loads((family or row)["body"] or "")
    return FoundJob(
        id=id,
        state="cancelled" if "##cancel" in headers else "outbox",
        completed=False,
        data=data,
        name=headers.get("name"),
        key=row["key"],
        attempts=0,
        due=None if row["due"] is None else datetime.fromtimestamp(row["due"], UTC),
        error=None,
        children=ChildCounts(len(family["children"]), 0) if family else None,
    )
