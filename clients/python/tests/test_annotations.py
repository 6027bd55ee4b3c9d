"""An annotation may use a name that exists only for type checkers."""

from tsq import Queue
from tsq.testing import FakeServer


def test_a_handler_may_have_an_annotation_that_cannot_be_evaluated():
    seen = []

    def handle(job: Missing[int]) -> None:  # noqa: F821
        seen.append(job.data)

    with FakeServer() as server:
        Queue("mail").add(1)
        server.run("mail", handle)
    assert seen == [1]
