"""Lets `tsq.testing` take the place of nsqd, for queues and clients that already exist."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ..testing import FakeServer

servers: "list[FakeServer]" = []
"""The last one gets all calls."""

was_used = False
"""Whether this process is a test, which need not declare anything."""
