"""How the library tells nsqd's text from a proxy's."""

from tsq._http.origin import is_nsqd_text


def test_a_node_that_lacks_something_is_still_nsqd():
    bodies = [b"OK", b"OK - no quorum", b"OK - shards out of reach: 1, 5", b"OKAY"]
    assert [is_nsqd_text("/delivering", body) for body in bodies] == [True, True, True, False]
