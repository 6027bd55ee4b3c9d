"""The event bus. interop/libraries/events has what all languages share."""

import asyncio
import re
import signal
import socket
import sys
import threading
from base64 import b64decode

import asyncpg
import pytest
from psycopg.conninfo import conninfo_to_dict
from support import BIN, TESTS, get, until

from tsq import AsyncClient, Batch, Client, NewMessage, Postpone, Reject, UnavailableError
from tsq.testing import Broker, FakeServer


def bodies(client, topic, count):
    seen = []
    with client.consumer(topic, "c", Batch(seen.extend, size=1000, wait=0.01)):
        until(lambda: len(seen) >= count)
    return [message.body for message in seen]


@pytest.fixture
def client(url):
    with Client(url, lease=2) as client:
        yield client


def test_gathered_publishes_keep_their_order_and_their_own_outcomes(client, url, topic):
    async def publish_all():
        async with AsyncClient(url) as own:
            calls = [own.publish(topic, b"" if i == 5 else f"{i}") for i in range(1500)]
            calls += [own.publish_bulk(topic, [NewMessage(b"\xff", id="a")] * 2)]
            tasks = [asyncio.create_task(call) for call in calls]
            await asyncio.sleep(0)
            tasks[9].cancel()
            return await asyncio.gather(*tasks, return_exceptions=True)

    results = asyncio.run(publish_all())
    assert results[5].code == "MSG_EMPTY"
    assert [added.status for added in results[-1]] == ["added", "duplicate"]
    expected = [b"%d" % i for i in range(1500) if i not in (5, 9)] + [b"\xff"]
    assert bodies(client, topic, len(expected)) == expected


def test_a_publish_in_line_keeps_its_own_deadline(listener_url):
    async def publish():
        async with AsyncClient(listener_url) as client:
            first = asyncio.create_task(client.publish("shop", 1))
            await asyncio.sleep(0)
            with pytest.raises(UnavailableError, match="an earlier publish"):
                await client.publish("shop", 2, enqueue_timeout=0.05)
            assert not first.done()
            first.cancel()
            await asyncio.wait([first])
            assert not client._order._lines

    asyncio.run(publish())


def test_a_transaction_publishes_only_if_it_commits(client, url, topic, postgres, outbox_table):
    async def publish():
        own, target = AsyncClient(url, outbox_table=outbox_table), conninfo_to_dict(postgres)
        db = await asyncpg.connect(postgres, host=target["host"], port=target.get("port"))
        with pytest.raises(KeyError):
            async with db.transaction():
                await own.publish(topic, "lost", transaction=db)
                raise KeyError
        async with db.transaction():
            messages = [NewMessage(body, key="k") for body in ({"a": 1}, b"\xff", b"\0")]
            results = await own.publish_bulk(topic, messages, transaction=db)
        await db.close()
        return [added.status for added in results]

    client.declare(topic, "c", {"order_by": "key"})
    assert asyncio.run(publish()) == ["outbox"] * 3
    assert bodies(client, topic, 3) == [b'{"a":1}', b"\xff", b"\0"]
    channels = get(f"{url}/stats?format=json&topic={topic}")["topics"][0]["channels"]
    assert [channel["channel_name"] for channel in channels] == ["c"]


def test_an_outage_ends_the_splitting_of_a_batch(client, url, topic):
    client.declare(topic, "c", {"retry": "1h..1h"})
    client.publish_bulk(topic, range(100))
    calls = []

    async def save(messages):
        calls.append(len(messages))
        raise ConnectionError

    with client.consumer(topic, "c", Batch(save, wait=30)):
        until(lambda: calls)
    assert (calls[:3], len(calls)) == ([100, 50, 50], 11)
    (stats,) = get(f"{url}/stats?format=json&topic={topic}")["topics"][0]["channels"]
    assert stats["deferred_count"] == 100


def dead_numbers(url, topic):
    dead = get(f"{url}/dead/list?topic={topic}&channel=c&limit=100")["messages"]
    return sorted(int(b64decode(one["body_base64"])) for one in dead)


@pytest.mark.parametrize(("attempts", "error"), [(1, ValueError), (5, Reject)])
def test_no_event_of_a_batch_dies_without_being_tried(client, url, topic, attempts, error):
    client.declare(topic, "c", {"max_attempts": attempts})
    client.publish_bulk(topic, range(100))
    saved = []

    async def save(messages):
        if any(message.json() < 98 for message in messages):
            raise error("no")
        saved.extend(message.json() for message in messages)

    with client.consumer(topic, "c", Batch(save, wait=30)):
        until(lambda: len(dead_numbers(url, topic)) >= 98)
    assert (dead_numbers(url, topic), sorted(saved)) == (list(range(98)), [98, 99])


def test_an_event_that_hangs_its_batch_dies_alone(client, url, topic):
    client.declare(topic, "c", {"max_attempts": 2, "max_run_time": "2s", "retry": "10ms..10ms"})
    client.publish_bulk(topic, range(5))
    saved = []

    async def save(messages):
        if any(message.json() == 1 for message in messages):
            await asyncio.Event().wait()
        saved.extend(message.json() for message in messages)

    with client.consumer(topic, "c", Batch(save, size=5, wait=30)):
        until(lambda: dead_numbers(url, topic) and len(saved) == 4)
    assert (dead_numbers(url, topic), sorted(saved)) == ([1], [0, 2, 3, 4])


def test_false_in_a_batchs_outcomes_is_a_failure(client, url, topic):
    client.declare(topic, "c", {"max_attempts": 1})
    client.publish_bulk(topic, range(3))
    batch = Batch(lambda messages: [one.json() != 1 for one in messages], size=3, wait=30)
    with client.consumer(topic, "c", batch):
        until(lambda: dead_numbers(url, topic))
    assert dead_numbers(url, topic) == [1]


def test_shutdown_timeout_gives_a_running_batch_back(client, url, topic):
    client.publish_bulk(topic, range(3))
    started = threading.Event()

    async def hang(_):
        started.set()
        await asyncio.sleep(60)

    with client.consumer(topic, "c", Batch(hang, size=3), shutdown_timeout=0.01):
        assert started.wait(60)
    assert sorted(bodies(client, topic, 3)) == [b"0", b"1", b"2"]


def test_a_consumer_begins_without_nsqd_and_is_not_connected():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))  # It does not listen, so connections are refused.
        client = Client(f"127.0.0.1:{reserved.getsockname()[1]}", lease=1)
        with client.consumer("shop", "c", print) as consumer:
            assert not consumer.is_connected


def test_a_refusal_is_raised_when_the_block_begins(client, topic):
    client.publish(topic, 1)
    consumer = client.consumer(topic, "c", print, start_from="soon")
    with pytest.raises(Exception, match="INVALID_ARG_FROM"), consumer:
        pass


def test_a_hangup_ends_a_server_that_has_a_consumer(script, url, topic):
    server = script(f"""
        async def serve():
            signal.signal(signal.SIGTERM, lambda *_: None)
            client = tsq.AsyncClient({url!r})
            await client.publish({topic!r}, 1)
            task = asyncio.create_task(client.consume({topic!r}, "c", lambda _: say("handled")))
            await asyncio.sleep(600)
        asyncio.run(serve())
    """)
    server.printed("handled")
    server.send_signal(signal.SIGHUP)
    assert server.wait(60) == -signal.SIGHUP


def test_a_fake_server_gives_each_channel_every_message():
    seen = []

    async def bill(message):
        seen.append((message.topic, message.channel, message.json()))
        raise Postpone(60)

    with FakeServer() as server:
        client = Client()
        client.publish_bulk("shop", [1, 2])
        server.run("shop", bill, channel="billing")
        assert seen == [("shop", "billing", 1), ("shop", "billing", 2)]
        server.run("shop", Batch(lambda ms: seen.append(len(ms)) or [None, Reject()]), channel="c")
        server.run("shop", seen.append, channel="c")
        assert seen[2:] == [2]
        client.declare("shop", "mail", {"filter": "json:/type in a"})
        with pytest.raises(ValueError, match="with a Broker"):
            server.run("shop", bill, channel="mail")
        with client.consumer("shop", "mail", bill) as consumer:
            assert consumer.is_connected


def test_a_broker_applies_filters_and_raises_a_failure(tmp_path, monkeypatch):
    monkeypatch.setenv("TSQ_COMMAND", f"node {BIN / 'tsq.js'}")
    topology = tmp_path / "topology.toml"
    topology.write_text(
        '[topics.shop.channels.mail]\nfilter = "json:/type in paid"\nmax_attempts = 1\n'
    )
    seen = []
    with Broker(topology=topology) as broker, Client(broker.url) as client:
        client.publish_bulk("shop", [{"type": "created"}, {"type": "paid"}])
        broker.run("shop", lambda message: seen.append(message.json()), channel="mail")
        assert seen == [{"type": "paid"}]
        client.publish("shop", {"type": "paid"})
        with pytest.raises(KeyError, match="order"):
            broker.run("shop", lambda message: message.json()["order"], channel="mail")
        for batch in Batch(lambda _: 1 / 0), Batch(lambda _: [ZeroDivisionError()]):
            client.publish("shop", {"type": "paid"})
            with pytest.raises(ZeroDivisionError):
                broker.run("shop", batch, channel="mail")
        for topic, channel in ("shop", "mial"), ("shpo", "mail"):
            with pytest.raises(ValueError, match=f"{topic} has no channel {channel}"):
                broker.run(topic, seen.append, channel=channel)

        async def handle(message):
            seen.append(asyncio.get_running_loop())

        async def test():
            await broker.run_async("shop", handle, channel="mail")
            assert seen[1:] == [asyncio.get_running_loop()]

        client.publish("shop", {"type": "paid"})
        asyncio.run(test())


def test_a_broker_does_not_wait_for_the_messages_behind_a_retry(tmp_path, monkeypatch):
    monkeypatch.setenv("TSQ_COMMAND", f"node {BIN / 'tsq.js'}")
    topology = tmp_path / "topology.toml"
    topology.write_text('[topics.shop.channels.mail]\norder_by = "json:/order"\nretry = "1h..1h"\n')
    seen = []
    with Broker(topology=topology) as broker, Client(broker.url) as client:
        client.publish_bulk("shop", [{"order": 1}, {"order": 1}])
        with pytest.raises(ZeroDivisionError):
            broker.run("shop", lambda _: 1 / 0, channel="mail")
        client.publish("shop", {"order": 2})
        broker.run("shop", lambda message: seen.append(message.json()), channel="mail")
        assert seen == [{"order": 2}]


def test_a_broker_ends_with_a_test_that_is_killed(start):
    script = (
        "import time, tsq.testing\nwith tsq.testing.Broker() as b: print(b.url), time.sleep(99)"
    )
    test = start(sys.executable, "-c", script, env={"TSQ_COMMAND": f"node {BIN / 'tsq.js'}"})
    address = test.printed(r"http://\S+\n")[0].strip()
    assert get(f"{address}/info")
    test.kill()

    def is_gone():
        try:
            return not get(f"{address}/info")
        except OSError:
            return True

    until(is_gone)


def test_the_manuals_fastapi_service(start, url, tmp_path):
    page = (TESTS.parents[2] / "docs/guides/build/fastapi.md").read_text()
    (tmp_path / "service.py").write_text(re.search(r"```python\n(.*?)```", page, re.DOTALL)[1])
    command = sys.executable, "-m", "uvicorn", "service:app", "--port=0"
    server = start(*command, cwd=tmp_path, env={"TSQ_URL": url})
    address = server.printed(r"running on (http://\S+)")[0]
    assert get(f"{address}/ready") is None
    assert [get(f"{address}/orders/7/pay", b"")["duplicate"] for _ in range(2)] == [False, True]
    server.printed("receipt for order 7")
    server.terminate()
    server.printed("Application shutdown complete")


def test_the_log_of_a_failed_event_finds_its_dead_letter(client, url, topic, caplog):
    client.declare(topic, "c", {"dedupe_by": "json:/id", "max_attempts": 1})
    client.publish(topic, {"id": "e1"})
    with client.consumer(topic, "c", lambda message: message.json()["order"]):
        logged = until(lambda: re.search(rf"{topic}/(\w+): (\S+) .* has failed", caplog.text))
    for id in logged[2], "e1":
        address = f"{url}/dead/list?topic={topic}&channel={logged[1]}&id={id}"
        until(lambda address=address: len(get(address)["messages"]) == 1)
