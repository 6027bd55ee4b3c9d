"""A pynsq consumer of orders/billing with max_in_flight 50 and otherwise default options.

It prints each body, or with "crash" finishes nothing and exits after half a second.

    worker.py <nsqd TCP address> work|crash
"""

import asyncio
import os
import sys

import nsq


async def main(address: str, mode: str) -> None:
    def handle(message: nsq.Message) -> bool:
        if mode == 'crash':
            message.enable_async()
        else:
            print(message.body.decode(), flush=True)
        return True

    nsq.Reader(
        topic='orders',
        channel='billing',
        message_handler=handle,
        nsqd_tcp_addresses=[address],
        max_in_flight=50,
    )
    if mode == 'crash':
        await asyncio.sleep(0.5)
        os._exit(3)
    await asyncio.Event().wait()


asyncio.run(main(*sys.argv[1:]))
