"""Publishes each line of its input over one HTTP connection, in every form that nsqd accepts or refuses."""

import http.client
import struct
import sys

address, topic = sys.argv[1:]
connection = http.client.HTTPConnection(address)


def request(method, target, body=None, status=200):
    connection.request(method, target, body)
    response = connection.getresponse()
    response.read()
    if status is not None and response.status != status:
        sys.exit(f'{method} {target}: status {response.status}')


def batch(*bodies):
    return struct.pack('>i', len(bodies)) + b''.join(struct.pack('>i', len(b)) + b for b in bodies)


request('GET', '/ping')
for line in sys.stdin.buffer.read().splitlines():
    request('POST', f'/pub?topic={topic}', b'plain ' + line)
    request('HEAD', '/ping', status=None)
    request('POST', f'/pub?topic={topic}&defer=x', b'refused ' + line, status=400)
    request('POST', f'http://{address}/pub?topic={topic}&defer=5', b'absolute ' + line)
    request('POST', f'/mpub?topic={topic}&binary=True', batch(b'binary\n' + line, b'\x00\xff'))
    request('POST', f'/mpub?topic={topic}&defer=900', b'not deferred ' + line)
    request('POST', f'/mpub?topic={topic}', iter([b'chunked ', line, b'\r\n\nlast']))
