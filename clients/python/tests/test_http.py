"""Reading responses, and the time limits of a request."""

import asyncio
import gc
import os
import random
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from tsq import AsyncQueue, Client, Queue, RefusedError, UnavailableError
from tsq._http.node import Node
from tsq._http.response import BadResponse, ResponseReader
from tsq._http.waiting import MAX_CALLS, Waiter, run

SEED = os.environ.get("TSQ_SEED", "1")


def pieces(rng, data):
    while data:
        size = rng.choice([1, 2, 7, 1000])
        yield data[:size]
        data = data[size:]


def read(rng, data):
    source = pieces(rng, data)

    async def receive():
        return next(source, b"")

    return run(ResponseReader(receive).read())


def response(rng, framing):
    body = b"".join(
        rng.choices([b"\r\n", b"0", b"\xff", b"Content-Length: 3"], k=rng.randrange(20))
    )
    head = rng.choice([b"", b"HTTP/1.1 100 Continue\r\n\r\n"])
    head += b"HTTP/1.1 200 OK\r\nX-Content-Length: 1\r\n"
    if framing == "length":
        return head + b"content-LENGTH: %d\r\n\r\n%b" % (len(body), body), body
    if framing == "close":
        return head + b"\r\n" + body, body
    chunks = b"".join(b"%X;a=b\r\n%b\r\n" % (len(one), one) for one in pieces(rng, body))
    trailer = rng.choice([b"", b"A: b\r\n"])
    return head + b"Transfer-Encoding: chunked\r\n\r\n%b0\r\n%b\r\n" % (chunks, trailer), body


@pytest.mark.parametrize("framing", ["length", "chunked", "close"])
def test_a_response_is_read_however_it_is_split(framing):
    rng = random.Random(SEED)
    for _ in range(300):
        data, body = response(rng, framing)
        assert read(rng, data) == (200, body, framing != "close")


@pytest.mark.parametrize("framing", ["length", "chunked"])
def test_a_truncated_response_fails_and_a_damaged_one_raises_nothing_else(framing):
    rng = random.Random(SEED)
    for _ in range(1000):
        data, _ = response(rng, framing)
        cut = rng.randrange(len(data))
        with pytest.raises(ConnectionError):
            read(rng, data[:cut])
        with suppress(BadResponse, ConnectionError):
            read(rng, data[:cut] + rng.randbytes(1) + data[cut + 1 :])


def test_a_transfer_that_makes_progress_outlasts_the_timeout(listener, listener_url):
    def serve():
        with listener.accept()[0] as peer:
            peer.recv(1000)
            peer.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 25\r\n\r\n")
            for _ in range(25):
                time.sleep(0.1)
                peer.sendall(b"x")

    with ThreadPoolExecutor(1) as pool:
        pool.submit(serve)
        assert run(Node(listener_url, None, {}).send("GET", "/", Waiter(2))) == b"x" * 25


@pytest.mark.parametrize("reply", [b"400 \r\n\r\n", b'403 \r\n\r\n{"message":"TLS_REQUIRED"}'])
def test_a_refusal_of_plain_http_suggests_https(listener, listener_url, reply):
    with ThreadPoolExecutor(1) as pool:
        adding = pool.submit(Queue("mail", listener_url, lease=60).add, 1)
        with listener.accept()[0] as peer:
            peer.recv(1000)
            peer.sendall(b"HTTP/1.1 " + reply)
        assert "use https://" in str(adding.exception())


def test_a_slow_lookup_fails_only_a_hurried_call_and_its_answer_is_kept(url, topic, monkeypatch):
    answers, look_up = threading.Semaphore(0), socket.getaddrinfo

    def slow(host, *args, **options):
        answers.acquire()
        return look_up("127.0.0.1", *args, **options)

    monkeypatch.setattr(socket, "getaddrinfo", slow)
    queue = Queue(topic, url.replace("127.0.0.1", "slow.test"), lease=5)
    with pytest.raises(UnavailableError, match="lookup has timed out"):
        queue.add(1, enqueue_timeout=0.1)
    threading.Timer(1.2, answers.release).start()  # A request may take 1 s.
    id = queue.add(1).id
    queue.close()
    assert queue.cancel(id)
    answers.release()


def test_a_short_timeout_leaves_time_for_the_second_address(queue, url, listener_url):
    queue.declare()
    assert Client([listener_url, url], timeout=3).publish(queue.name, 1).status == "added"


def test_a_busy_queue_keeps_the_connection_of_its_declaration(url, topic, monkeypatch):
    connect, addresses = socket.socket.connect, []

    def counting(sock, address):
        addresses.append(address)
        connect(sock, address)

    monkeypatch.setattr(socket.socket, "connect", counting)
    queue = Queue(topic, url, lease=60)
    # The queues of other tests may have left a connection to share.
    queue._transport.nodes[0]._pool.get().clear()
    for _ in range(250):
        queue.add(1)
    assert len(addresses) == 1


def test_a_body_that_is_too_large_is_refused(queue):
    with pytest.raises(RefusedError, match=r"MSG_TOO_BIG.*20000002 bytes.*--max-msg-size"):
        queue.add("x" * 20_000_000)
    assert queue.add("x" * 1_000_000).status == "added"


def test_many_coroutines_share_few_connections_across_loops(url, topic):
    gc.collect()  # The queues of other tests would keep the connections open.
    queue = AsyncQueue(topic, url)
    before = len(os.listdir("/dev/fd"))

    async def add():
        await queue.add(1)
        return len(os.listdir("/dev/fd"))

    async def add_many():
        return max(await asyncio.gather(*(add() for _ in range(200))))

    for _ in range(2):
        assert asyncio.run(add_many()) <= before + MAX_CALLS + 3  # The loop has three.
    asyncio.run(queue.close())
    assert len(os.listdir("/dev/fd")) <= before


@pytest.mark.parametrize(("info", "is_passed_over"), [({"peers": []}, True), ({}, False)])
def test_only_a_cluster_passes_over_a_silent_first_address(
    listener_url, caplog, info, is_passed_over
):
    transport = Queue(
        "q", [listener_url, f"{listener_url}/other"], lease=50 if is_passed_over else 5
    )._transport
    other = transport.nodes[1]
    other.known_info = {"features": ["results"], **info}

    async def chosen(node, _):
        return node

    assert run(transport.call(Waiter(), chosen)) is other
    assert (f"TIMEOUT: no response from {listener_url}/" not in caplog.text) == is_passed_over


def test_a_last_attempt_that_times_out_keeps_the_earlier_cause(listener_url):
    transport = Queue("q", listener_url, lease=1, timeout=1)._transport
    transport.nodes[0].known_info = {"features": ["results"]}
    errors = [UnavailableError("NOT_REPLICATED", "storage is full")]

    async def attempt(*_):
        raise errors.pop() if errors else UnavailableError("TIMEOUT", "no response")

    expected = "TIMEOUT: no response; before that, NOT_REPLICATED: storage is full"
    with pytest.raises(UnavailableError, match=expected):
        run(transport.call(Waiter(), attempt))
