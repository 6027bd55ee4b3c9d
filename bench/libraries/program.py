"""One run of main.ts: program.py <mode> <url> <queue> <jobs> <held>. Prints jobs per second.

A negative <held> is the number of callers that add jobs.
"""

import asyncio
import itertools
import json
import sys
import threading
import time
import uuid

import nats

import tsq

DATA = {"text": "x" * 189}

mode, url, name = sys.argv[1:4]
jobs, held = map(int, sys.argv[4:])
warm_up = jobs // 5 + 1
counter = itertools.count(1)
times: list[float] = []
done = threading.Event()


def count(_: object) -> None:
    number = next(counter)
    if number in (warm_up, jobs):
        times.append(time.perf_counter())
    if number == jobs:
        done.set()


async def handle(job: object) -> None:
    count(job)


def with_tsq() -> None:
    queue = tsq.Queue(name, url)
    if held > 0:
        queue.work(count, concurrency=held, stop=done)
    while not done.is_set():
        count(queue.add(DATA))


async def with_tsq_async() -> None:
    queue = tsq.AsyncQueue(name, url)
    if held > 0:
        await queue.work(handle, concurrency=held, stop=done)

    async def add() -> None:
        while not done.is_set():
            count(await queue.add(DATA))

    await asyncio.gather(*(add() for _ in range(max(-held, 1))))


async def with_nats() -> None:
    connection = await nats.connect(url)
    stream = connection.jetstream()
    consumer = await stream.pull_subscribe_bind(name, name)
    while held > 0 and not done.is_set():
        for message in await consumer.fetch(held):
            await handle(json.loads(message.data))
            await message.ack()
    while not done.is_set():
        headers = {"Nats-Msg-Id": str(uuid.uuid4())}
        count(await stream.publish(name, json.dumps(DATA).encode(), headers=headers))
    await connection.flush()
    await connection.close()


if mode == "tsq":
    with_tsq()
else:
    asyncio.run(with_tsq_async() if mode == "tsq-async" else with_nats())
print((jobs - warm_up) / (times[1] - times[0]))
