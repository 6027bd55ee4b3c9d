"""How an address is spelled, and what else than the current nsqd may respond there."""

import socket
import threading
import time
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from support import Nsqd, get, reaches, until, working

from tsq import Client, NewJob, Queue, RefusedError, Reject, Schedule, UnavailableError
from tsq._http.address import urls_of


class Proxy(ThreadingHTTPServer):
    """Passes requests on to nsqd. `faults` has the next responses for a path instead."""

    def __init__(self, target):
        super().__init__(("127.0.0.1", 0), Forwarding)
        self.target = target.removeprefix("http://")
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.faults, self.paths = {}, []
        self.rewrite = lambda body: body
        self.before_response = lambda path: None


class Forwarding(BaseHTTPRequestHandler):
    def forward(self):
        proxy, path = self.server, self.path.partition("?")[0]
        proxy.paths.append(path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if proxy.faults.get(path):
            status, reply = proxy.faults[path].pop(0)
        else:
            connection = HTTPConnection(proxy.target)
            connection.request(self.command, self.path, body, dict(self.headers))
            response = connection.getresponse()
            status, reply = response.status, proxy.rewrite(response.read())
            connection.close()
        proxy.before_response(path)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_POST = do_PUT = forward

    def log_message(self, *_):
        pass


@pytest.fixture
def proxy(url):
    with Proxy(url) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


@pytest.mark.parametrize(
    ("given", "urls"),
    [
        *[
            (text, ["http://mq:4151"])
            for text in ("mq", "mq/", "mq:4151", "//mq:4151/", "HTTP://mq:4151//", " mq:4151\n")
        ],
        *[(text, ["http://127.0.0.1:81"]) for text in (":81", "81", "127.0.0.1:81/")],
        ("http://mq", ["http://mq"]),
        ("https://mq/tsq/", ["https://mq/tsq"]),
        ("[::1]", ["http://[::1]:4151"]),
        ("a:1, http://b:2/,", ["http://a:1", "http://b:2"]),
        (("a:1", "b:2"), ["http://a:1", "http://b:2"]),
    ],
)
def test_an_address_takes_every_ordinary_spelling(given, urls):
    assert urls_of(given, has_tls=False) == urls


def test_an_address_without_a_scheme_follows_tls():
    assert urls_of("mq,mq:1", has_tls=True) == ["https://mq:4152", "https://mq:1"]


@pytest.mark.parametrize(
    "given",
    [
        *(None, "", [], ("mq", 4151), b"mq", "http://", "http:/mq", "http://http://mq"),
        *("mq:port", "mq:0", "mq:70000", "my mq", "a..b", "[::1", "tcp://mq:4150", "mq?topic=a"),
        *("redis://:hunter2@mq:6379/0", "amqp://a:hunter2@mq", "a:hunter2@mq"),
        *("https://a:hunter2@mq", "mq,http://a:hunter2@mq", "redis://a:hunter2,b@mq"),
    ],
)
def test_a_refused_address_is_explained_without_its_password(given):
    with pytest.raises((TypeError, ValueError), match=r"127\.0\.0\.1:4151|secret=") as refusal:
        Client(given)
    assert "hunter2" not in str(refusal.value)


def test_a_wrong_port_or_scheme_is_refused_at_once(nsqd, proxy):
    def refusal_at(url):
        with pytest.raises(RefusedError, match=r"NOT_SUPPORTED.*4151") as refusal:
            Queue("mail", url, lease=600).add(1)
        return str(refusal.value)

    assert "TCP port of nsqd" in refusal_at(nsqd.tcp)
    assert "without TLS" in refusal_at(nsqd.url.replace("http", "https"))
    assert "a path that nsqd lacks" in refusal_at(f"{nsqd.url}/pub")
    proxy.faults["/info"] = [(200, b'{"version":"1.3.0"}'), (404, b'{"message":"NOT_FOUND"}')]
    assert "nsqlookupd" in refusal_at(proxy.url)
    assert "web UI" in refusal_at(proxy.url)


def test_an_older_nsqd_is_refused_by_name(proxy, url, topic):
    proxy.rewrite = lambda body: body.replace(b'"results"', b'"other"')
    for call in (
        lambda: Queue(topic, proxy.url).add(1),
        lambda: Queue(topic, proxy.url).work(print, signals=False),
        lambda: Client(proxy.url).publish(topic, 1),
    ):
        with pytest.raises(RefusedError, match=f"NOT_SUPPORTED: {proxy.url} .*older than tsq 0.9"):
            call()
    assert set(proxy.paths) == {"/info"}
    assert Client([proxy.url, url]).publish(topic, 1).status == "added"


def test_a_consumer_outlives_a_refusal_that_comes_after_its_start(proxy, topic, caplog):
    faults = [(503, b'{"message":"EXITING"}'), (403, b'{"message":"UNAUTHORIZED"}')]
    proxy.faults["/receive"] = faults
    with Client(proxy.url, lease=2).consumer(topic, "c", print) as consumer:
        until(lambda: consumer.is_connected)
    assert "cannot receive, and will try again" in caplog.text


def test_a_node_that_cannot_keep_the_durability_is_passed_over(proxy, url, topic):
    refusals = [(503, b'{"message":"DURABILITY_UNAVAILABLE"}')] * 100
    proxy.faults = {"/pub": refusals, "/pub/batch": refusals}
    queue = Queue(topic, url)
    queue.declare()
    Client([proxy.url, url]).publish(topic, 2, id="event")
    assert queue.find("event").data == 2 and len(refusals) < 100


def test_a_queue_that_one_node_replicates_is_not_kept_on_one_disk_by_another(
    proxy, topic, tmp_path_factory
):
    def as_member(body):
        return body.replace(b'"synced"', b'"replicated"').replace(b'"several_nodes"', b'"other"')

    proxy.rewrite = as_member
    with Nsqd(tmp_path_factory.mktemp("lone")) as lone:
        queue = Queue(topic, [proxy.url, lone.url], lease=3, timeout=2)
        proxy.faults["/pub"] = [(503, b'{"message":"EXITING"}')] * 1000
        with pytest.raises(UnavailableError):
            queue.add(2, id="a", enqueue_timeout=2)
        assert get(f"{lone.url}/topic/settings?topic={topic}")["own"]["durability"] == "replicated"
        assert Queue(topic, lone.url).find("a") is None
        # Nor does that node answer for the cluster.
        proxy.faults["/calls"] = [(503, b'{"message":"EXITING"}')] * 1000
        with pytest.raises(UnavailableError):
            queue.find("a")


def test_events_are_synced_unless_their_topic_states_another_level(url, topic):
    Client(url).declare(f"{topic}2", "audit", {"durability": "written"})
    for name, level in (topic, "synced"), (f"{topic}2", "written"):
        Client(url).publish(name, 1)
        (stats,) = get(f"{url}/stats?format=json&topic={name}")["topics"]
        assert stats["durability"] == level


@pytest.mark.parametrize(("limit", "runs"), [(1000, 20), (5, 6)])
def test_jobs_go_on_while_their_finishes_wait_for_a_sync(proxy, topic, monkeypatch, limit, runs):
    monkeypatch.setattr("tsq._worker.worker._MAX_UNCONFIRMED", limit)
    queue, seen, synced = Queue(topic, proxy.url, lease=30), [], threading.Event()
    queue.add_bulk([NewJob(1)] * 20)
    proxy.before_response = lambda path: path == "/finish" and synced.wait()
    with working(queue, seen.append):
        try:
            until(lambda: len(seen) >= runs and proxy.paths.count("/finish") >= 2)
            time.sleep(0.2)
            assert (len(seen), proxy.paths.count("/finish")) == (runs, 2)
        finally:
            synced.set()
        until(lambda: len(seen) == 20)
    assert all(queue.find(job.id).completed for job in seen)


def test_a_receive_also_finishes_if_nsqd_waits_for_no_sync(proxy, topic):
    queue, seen = Queue(topic, proxy.url, settings={"durability": "written"}), []
    queue.add_bulk([NewJob(1)] * 50)
    with working(queue, seen.append):
        until(lambda: len(seen) == 50)
    assert proxy.paths.count("/finish") < 25


FOREIGN = [
    (404, b"404 page not found"),
    (404, b'{"message":"no Route matched"}'),
    (200, b"<html>back soon</html>"),
    (200, b'{"status":"maintenance"}'),
    (200, b""),
    (302, b""),
    (403, b"<html>forbidden</html>"),
    (405, b""),
]


def test_every_call_outlasts_responses_that_are_not_from_nsqd(proxy, topic):
    def reject(job):
        raise Reject

    routes = "/info /channel/declare /pub /pub/batch /calls"
    proxy.faults = {path: list(FOREIGN) for path in f"{routes} /receive /reject".split()}
    queue = Queue(topic, proxy.url, lease=3, timeout=60)
    queue.add(1, id="a")
    queue.add_bulk([NewJob(2, id="b"), NewJob(3, id="c")])
    assert queue.add(4, id="b", replace=True).status == "replaced"
    assert [queue.find(id).data for id in "abc"] == [1, 4, 3]
    assert queue.cancel("b") and queue.cancel("c")
    with working(queue, reject):
        reaches(queue, "a", "dead")
    assert not any(proxy.faults.values())


@pytest.mark.parametrize("status", [400, 401, 413, 414, 431])
def test_a_proxy_may_refuse_the_request_itself(proxy, topic, status):
    proxy.faults["/pub"] = [(status, b"<html>no</html>")]
    with pytest.raises(RefusedError, match=f"HTTP_{status}"):
        Queue(topic, proxy.url).add(1)


def test_a_worker_asks_again_what_is_behind_an_address_after_a_failure(proxy, topic):
    queue = Queue(topic, proxy.url, lease=3, timeout=60)
    ids = [queue.add(1).id for _ in range(2)]
    assert proxy.paths.count("/info") == 1
    # The proxy falls back on the web UI, which at first would have been a mistyped port.
    proxy.faults = {"/receive": [(502, b"")], "/info": [(404, b'{"message":"NOT_FOUND"}')]}
    with working(queue, lambda job: None):
        reaches(queue, ids[1], "finished")
    assert proxy.paths.count("/info") == 3


def test_a_name_that_does_not_resolve_is_looked_up_again(url, topic, monkeypatch):
    failures, look_up = [socket.EAI_NONAME, socket.EAI_AGAIN], socket.getaddrinfo

    def restarting(host, *args, **options):
        if failures:
            raise socket.gaierror(failures.pop(), "unknown name")
        return look_up("127.0.0.1", *args, **options)

    monkeypatch.setattr(socket, "getaddrinfo", restarting)
    assert Queue(topic, url.replace("127.0.0.1", "mq.test")).add(1).status == "added"


def test_a_run_time_above_the_ceiling_is_reported(proxy, topic, caplog):
    proxy.rewrite = lambda body: body.replace(b'_run_time":604800000', b'_run_time":60000')
    Queue(topic, proxy.url).add(1, max_run_time="2h")
    assert "limited to 60 s" in caplog.text


def test_a_schedule_has_an_id_and_a_run_time(url, topic):
    schedules = {"nightly": Schedule(1, every="1d", id="report", max_run_time=90)}
    Queue(topic, url, schedules=schedules).declare()
    stored = get(f"{url}/schedule?name={topic}.nightly")
    assert (stored["id"], stored["max_run_time"]) == ("report", "1m30s")


def test_a_lasting_foreign_response_is_unavailable_and_logged_once(proxy, topic, caplog):
    client = Client(proxy.url)
    client.publish(topic, 1)
    proxy.faults["/pub"] = [(200, b"<html>back soon</html>")] * 1000
    with pytest.raises(UnavailableError):
        client.publish(topic, 2, enqueue_timeout=1)
    assert len(caplog.messages) == 1
