"""Publishes and consumes with pynsq as told on standard input. client-process.ts documents the protocol."""

import asyncio
import functools
import itertools
import logging
import sys

import nsq
import tornado.httpclient

FLAGS = sys.argv[4:]
READER_OPTIONS = {'lookupd_poll_interval': 1, 'heartbeat_interval': 10, 'max_in_flight': 200, 'max_tries': 0}
WRITER_OPTIONS = {'reconnect_interval': 1, 'heartbeat_interval': 10}
if '--defaults' in FLAGS:
    READER_OPTIONS = WRITER_OPTIONS = {}
LOGIN = {}
if '--login' in FLAGS:
    with open('app/secret') as secret:
        LOGIN = {'tls_v1': True, 'tls_options': {'ca_certs': 'app/ca.pem'}, 'auth_secret': secret.read()}
    tornado.httpclient.AsyncHTTPClient.configure(None, defaults={'ca_certs': 'app/ca.pem'})


def consume(topic: str, channel: str, source: str) -> dict[str, nsq.Message]:
    """Returns the unfinished messages by token."""
    in_flight: dict[str, nsq.Message] = {}
    tokens = map(str, itertools.count(1))

    def handle(message: nsq.Message) -> None:
        message.enable_async()
        token = next(tokens)
        in_flight[token] = message
        # pynsq does not say which nsqd delivered a message.
        print('message', token, '-', message.id.decode(), message.body.decode(), flush=True)

    nsq.Reader(
        topic=topic,
        channel=channel,
        message_handler=handle,
        **{'nsqd_tcp_addresses' if '--nsqd' in FLAGS else 'lookupd_http_addresses': source.split(',')},
        **READER_OPTIONS,
        **LOGIN,
    )
    return in_flight


def report(token: str, _connection: object, response: object) -> None:
    if response == b'OK':
        print('ok', token, flush=True)
    else:
        print('failed', token, repr(response), flush=True)


async def main(topic: str, channel: str, source: str) -> None:
    logging.basicConfig(format='%(asctime)s %(message)s')
    in_flight = consume(topic, channel, source)
    # One writer per nsqd, because a writer with several picks one at random.
    writers: dict[str, nsq.Writer] = {}
    lines = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    print('ready', flush=True)
    async for line in lines:
        command, token, *rest = line.decode().split()
        if command == 'finish':
            in_flight.pop(token).finish()
            continue
        if command == 'fail':
            in_flight.pop(token).requeue()
            continue
        address, body = rest
        if address not in writers:
            writers[address] = nsq.Writer([address], **WRITER_OPTIONS, **LOGIN)
        writers[address].pub(topic, body.encode(), callback=functools.partial(report, token))


asyncio.run(main(*sys.argv[1:4]))
