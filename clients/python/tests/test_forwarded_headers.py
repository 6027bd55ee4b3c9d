"""A handler that passes the headers that it has received on to another job or message."""

import pytest
from support import until, working

from tsq import Client, Job, Queue
from tsq.testing import FakeServer


@pytest.fixture
def received(queue):
    jobs = []
    options = {"name": "mail", "attempts": 3, "priority": 2, "max_run_time": 60}
    queue.add(1, id="a", headers={"trace": "t"}, **options)
    with working(queue, jobs.append):
        return until(lambda: jobs)[0]


def test_user_headers_carry_no_option(received, queue, caplog):
    assert received.user_headers == {"trace": "t"}
    queue.add(2, id="b", headers=received.user_headers)
    assert queue.find("b").name is None
    assert "user_headers" not in caplog.text


@pytest.mark.parametrize("call", ["add", "publish"])
def test_all_headers_stay_in_effect_with_one_warning(received, queue, url, caplog, call):
    for id in "b", "c":
        if call == "add":
            queue.add(2, id=id, headers=dict(received.headers))
        else:
            Client(url).publish(queue.name, 2, id=id, headers=received.headers)
    assert queue.find("b").name == "mail"
    assert caplog.text.count("job.user_headers") == 1


def test_a_received_token_does_not_make_a_call_look_like_a_repeat(received, queue):
    assert "##once" in received.headers
    assert queue.add(2, id="a", headers=received.headers, skip_if_taken=True).status == "duplicate"
    assert queue.find(queue.add(2, headers=received.headers).id).data == 2
    queue.add(3, id="a", headers=received.headers, replace=True)
    assert queue.find("a").data == 3


def test_headers_without_a_mark_are_known_in_their_handler(listener_url, caplog):
    first, second = Queue("first", listener_url), Queue("second", listener_url)
    with FakeServer() as server:
        first.add(1, name="mail")
        second.add(1, headers=Job(1, headers={"name": "own"}).headers)
        assert "user_headers" not in caplog.text
        server.run("first", lambda job: second.add(2, headers=job.headers))
    assert "job.user_headers" in caplog.text
