"""Python's side of features.test.ts: program <feature> <url or file> <topic>"""

import asyncio
import json
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

import tsq.otel
from tsq import AsyncClient, Batch, Client, Message, NewMessage, Queue, Reject
from tsq.testing import Broker

feature, url, topic = sys.argv[1:]


@dataclass
class Counted:
    n: int


def say(value: object) -> None:
    sys.stdout.write(f"= {json.dumps(value)}\n")


def reach(condition: Callable[[], object]) -> None:
    while not condition():
        time.sleep(0.01)


def publish() -> None:
    async def gather() -> None:
        client, headers = AsyncClient(url), {"source": "a"}
        events = map(Counted, range(200))
        await asyncio.gather(*(client.publish(topic, one, headers=headers) for one in events))

    asyncio.run(gather())
    again = [NewMessage(Counted(0), headers={"source": source}) for source in "ab"]
    say([added.duplicate for added in Client(url).publish_bulk(topic, again)])


def record_spans() -> InMemorySpanExporter:
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    trace.set_tracer_provider(provider)
    return exporter


def transaction() -> None:
    class Printer:
        def execute(self, text: str, values: list[str]) -> None:
            say({"text": text.replace("%s", "$1"), "values": values})

    headers = {"source": "shop"}
    exporter, client = record_spans(), Client(tracing=tsq.otel.tracing())
    client.publish(topic, Counted(1), id="e1", key="k", headers=headers, transaction=Printer())
    (span,) = exporter.get_finished_spans()
    assert span.context is not None
    say({"name": span.name, "id": f"{span.context.span_id:016x}"})


def batches() -> None:
    def save(messages: list[Message]) -> list[Exception | None]:
        numbers = [message.parse(Counted).n for message in messages]
        if 4 in numbers:
            raise ValueError("four")
        for n in numbers:
            if n != 7:
                say({"n": n, "size": len(numbers)})
        return [Reject("seven") if n == 7 else None for n in numbers]

    Client(url).consume(topic, "c", Batch(save, size=10, wait=0.2))


def control() -> None:
    seen: list[Message] = []

    def handle(message: Message) -> None:
        seen.append(message)
        if len(seen) > 1:
            reach(lambda: len(seen) == 4)
        elif message.published_at:
            ms = message.published_at.timestamp() * 1000
            say({"topic": message.topic, "channel": message.channel, "ms": ms})

    client = Client(url, lease=2)
    with client.consumer(topic, "c", handle, start_from="beginning") as consumer:
        reach(lambda: seen and consumer.is_connected)
        consumer.pause()
        client.publish_bulk(topic, [1, 2, 3])
        time.sleep(0.3)
        say(len(seen))
        consumer.concurrency = 3
        consumer.resume()
        reach(lambda: len(seen) == 4)
        consumer.pause()
        say(len(seen) - 1)
        reach(lambda: not consumer.is_connected)
        say("disconnected")


def tracing() -> None:
    def reject(_: Message) -> None:
        raise Reject("no")

    exporter = record_spans()
    client = Client(url, tracing=tsq.otel.tracing())
    queue: Queue[int] = Queue(f"{topic}-jobs", url, tracing=tsq.otel.tracing())
    for name in topic, f"{topic}-batch", f"{topic}-batch":
        client.publish(name, 1)
    queue.add(1)
    threading.Thread(target=queue.work, args=[lambda _: None], daemon=True).start()
    batch = Batch(lambda _: None, size=2, wait=20)
    with client.consumer(topic, "c", reject), client.consumer(f"{topic}-batch", "c", batch):
        reach(lambda: len(exporter.get_finished_spans()) == 7)
        spans = exporter.get_finished_spans()
        names = {span.context.span_id: span.name for span in spans if span.context}
        for span in spans:
            links = [names[link.context.span_id] for link in span.links]
            say({"name": span.name, "attributes": dict(span.attributes or {}), "links": links})


def double() -> None:
    seen: list[int] = []
    with Broker(topology=url) as broker:
        Client(broker.url).publish_bulk(topic, map(Counted, range(4)))
        broker.run(topic, lambda message: seen.append(message.parse(Counted).n), channel="c")
    say(seen)


globals()[feature]()
