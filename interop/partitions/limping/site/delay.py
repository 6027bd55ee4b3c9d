"""Creates a TUN interface that returns every packet after a delay. Arguments: its name, and the delay in ms."""

import collections
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
# Further packets are dropped, as in a router.
MAX_QUEUED = 10_000

name, delay = sys.argv[1], int(sys.argv[2]) / 1000
device = os.open('/dev/net/tun', os.O_RDWR)
fcntl.ioctl(device, TUNSETIFF, struct.pack('16sH22x', name.encode(), IFF_TUN | IFF_NO_PI))
print('ready', flush=True)

queue: collections.deque[tuple[float, bytes]] = collections.deque()
while True:
    timeout = max(0, queue[0][0] - time.monotonic()) if queue else None
    if select.select([device], [], [], timeout)[0]:
        packet = os.read(device, 65536)
        if len(queue) < MAX_QUEUED:
            queue.append((time.monotonic() + delay, packet))
    while queue and queue[0][0] <= time.monotonic():
        os.write(device, queue.popleft()[1])
