"""What only Python has of holds. interop/libraries has what all languages share."""

import time
from datetime import UTC, datetime, timedelta

import pytest
from support import get, reaches, until

from tsq import HoldQueue, Queue
from tsq.testing import FakeServer


def held_for(url: str, topic: str) -> int:
    """In minutes."""
    end = get(f"{url}/topic/settings?topic={topic}&channel=workers")["settings"]["hold_until"]
    if end == "off":
        return 0
    return round((datetime.fromisoformat(end).timestamp() - time.time()) / 60)


def test_a_fake_server_keeps_the_longest_hold():
    queue, ran = Queue("mail"), []
    with FakeServer() as server:
        queue.add(1)
        queue.hold(datetime.now(UTC) + timedelta(hours=2))
        queue.hold("1h")
        for expected in 0, 1:
            server.advance("1h")
            server.run("mail", ran.append)
            assert len(ran) == expected
        queue.add(2)
        queue.hold("1h")
        queue.hold(None)
        server.run("mail", ran.append)
        assert len(ran) == 2


def test_a_handler_holds_the_queue_of_a_fake_server():
    queue, ran = Queue("mail"), []

    def handle(job):
        ran.append((job.data, job.attempts))
        if len(ran) == 1:
            raise HoldQueue("60")

    with FakeServer() as server:
        queue.add("first")
        queue.add("second")
        server.run("mail", handle)
        assert ran == [("first", 1)]
        server.advance(60)
        server.run("mail", handle)
        assert ran == [("first", 1), ("first", 1), ("second", 1)]


@pytest.mark.parametrize("hold", [Queue("mail").hold, HoldQueue])
def test_a_unix_time_is_refused(hold):
    with FakeServer(), pytest.raises(ValueError, match="fromtimestamp"):
        hold(time.time() + 60)


def test_a_handler_in_a_child_process_holds_its_queue(queue, url, script):
    queue.add(1, id="a")
    script("queue.work(lambda job: tsq.HoldQueue('1h'), processes=True)")
    reaches(queue, "a", "delayed")
    assert until(lambda: held_for(url, queue.name)) == 60
