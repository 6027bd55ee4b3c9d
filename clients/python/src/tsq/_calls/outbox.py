"""Writes jobs to the outbox table, as part of the application's PostgreSQL transaction."""

import inspect
import re
import sys
import uuid
from collections.abc import Iterator
from contextlib import closing
from typing import Any

from .._http.waiting import AsyncWaiter, Waiter
from .._models import Json, encode_json
from .._runtime import log
from .outgoing import Outgoing

DEFAULT_TABLE = "tsq_outbox"
_TABLE = re.compile(r"([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,55}")
_MAX_ID_BYTES = 256
_DEFAULT_MAX_BODY_BYTES = 2**20
_STATEMENT_CHARACTERS = 4 * 2**20

# All rows are one parameter, because drivers differ in how they name and encode parameters.
_INSERT = """INSERT INTO {table} (topic, body, key, id, headers, deliver_at)
SELECT job ->> 'topic', job ->> 'body', job ->> 'key', job ->> 'id', job -> 'headers',
  clock_timestamp() + CAST(job ->> 'delay' AS float8) * interval '1 second'
FROM json_array_elements(CAST(CAST({rows} AS text) AS json)) WITH ORDINALITY AS given (job, number)
ORDER BY number"""


class Outbox:
    def __init__(self, topic: str, table: str) -> None:
        if not _TABLE.fullmatch(table):
            rule = 'name or schema.name, in lower-case letters, digits and "_"'
            raise ValueError(f"outbox_table must be {rule}, not {table!r}")
        self._topic = topic
        self._table = ".".join(f'"{part}"' for part in table.split("."))

    async def write(self, waiter: Waiter, transaction: object, jobs: list[Outgoing]) -> None:
        """An invalid job is refused before any SQL runs, so the transaction stays usable."""
        rows = [encode_json(row) for job in jobs for row in self._rows(job)]
        start = size = 0
        for end, row in enumerate(rows, 1):
            size += len(row)
            if size < _STATEMENT_CHARACTERS and end < len(rows):
                continue
            result = self._execute(transaction, f"[{','.join(rows[start:end])}]")
            if inspect.iscoroutine(result):
                if not isinstance(waiter, AsyncWaiter):
                    result.close()
                    raise TypeError("an asynchronous transaction needs an AsyncQueue")
                await result
            start, size = end, 0

    def _rows(self, job: Outgoing) -> Iterator[Json]:
        for text in job.id, job.key or "", *job.headers, *job.headers.values():
            if not isinstance(text, str) or "\0" in text:
                raise ValueError(f"ids, keys and headers must be strings without NUL, not {text!r}")
        if any(len(text.encode()) > _MAX_ID_BYTES for text in (job.id, job.key or "")):
            raise ValueError(f"an id or a key may have at most {_MAX_ID_BYTES} bytes")
        if (size := len(job.body)) > _DEFAULT_MAX_BODY_BYTES:
            risk = "unless --max-msg-size is raised, the relay moves it to the failed rows"
            log.warning("%s: job %r has %d bytes; %s", self._topic, job.id, size, risk)
        row = {"topic": self._topic, "body": job.body.decode(), "key": job.key, "id": job.id}
        # A row that is due beyond nsqd's limit waits in the outbox, and the job that it replaces
        # must not run meanwhile.
        if job.replace and job.delay:
            yield row | {"headers": {"##cancel": str(uuid.uuid4())}}
        # With a token, a relay that publishes a row again repeats nothing.
        headers = job.headers | {"##replace" if job.replace else "##once": str(uuid.uuid4())}
        if job.replace == "after":
            headers["##after"] = "true"
        yield row | {"headers": headers, "delay": job.delay or None}

    def _execute(self, transaction: Any, rows: str) -> object:
        def insert(parameter: str) -> str:
            return _INSERT.format(table=self._table, rows=parameter)

        packages = {base.__module__.partition(".")[0] for base in type(transaction).__mro__}
        # A pool would run the statement outside the application's transaction.
        if hasattr(transaction, "execute") and not hasattr(transaction, "acquire"):
            if "sqlalchemy" in packages:
                statement = sys.modules["sqlalchemy"].text(insert(":rows"))
                return transaction.execute(statement, {"rows": rows})
            if "asyncpg" in packages:
                return transaction.execute(insert("$1"), rows)
            return transaction.execute(insert("%s"), [rows])
        if hasattr(transaction, "cursor"):
            with closing(transaction.cursor()) as cursor:
                return cursor.execute(insert("%s"), [rows])
        kind = type(transaction).__name__
        raise TypeError(f"transaction must be a connection, a cursor or a session, not a {kind}")
