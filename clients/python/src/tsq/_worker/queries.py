"""Cancels the PostgreSQL queries of a job that must end.

PostgreSQL does not notice that a client has died until it sends a result. Until then the query
holds its locks, and the job's next attempt would wait for them.
"""

import gc
import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from .._runtime import log

_IN_PROGRESS = 1
"""libpq's `PQTRANS_ACTIVE`."""
_CONNECTION_CLASSES = (("psycopg2.extensions", "connection"), ("psycopg", "Connection"))


def busy(connections: Iterable[Any]) -> list[Any]:
    """Those connections of psycopg 2 or 3 that wait for a query."""
    found = []
    for connection in connections:
        with suppress(Exception):  # Its own thread may be opening or closing it.
            if connection.info.transaction_status == _IN_PROGRESS:
                found.append(connection)
    return found


def busy_in_process() -> list[Any]:
    """For a child process, where all belong to one job. No driver keeps a list of them."""
    classes = (getattr(sys.modules.get(module), name, None) for module, name in _CONNECTION_CLASSES)
    if not (kinds := tuple(filter(None, classes))):
        return []
    # `isinstance` would make lazy objects, such as Django's, evaluate themselves.
    return busy(one for one in gc.get_objects() if issubclass(type(one), kinds))


def cancel(connections: Iterable[Any]) -> None:
    for connection in connections:
        try:
            getattr(connection, "cancel_safe", connection.cancel)()  # New in psycopg 3.2.
        except Exception as error:
            log.warning("cannot cancel the query of an interrupted job: %s", str(error))
