"""Tests an application without nsqd, or with a `Broker` of its own.

with FakeServer() as server:
    sign_up("ann@example.com")
    assert [job.data for job in server.jobs("mail")] == [{"to": "ann@example.com"}]
    server.run("mail", send_mail)
"""

from ._broker import Broker
from ._server import FakeServer, RealServer

__all__ = ["Broker", "FakeServer", "RealServer"]
