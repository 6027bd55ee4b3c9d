// Run by `namespaces.test.ts`. A live capture on a bridge sees the traffic between its ports, plain and in a tunnel.

import assert from 'node:assert/strict'

import { DaemonProcess, TempFolder } from '@tsq/testing'

import { link, Namespace, shell, TSQ } from './network.ts'
import type { Programs } from './through-nat.ts'

const { nsqd, toNsq } = JSON.parse(process.argv[2]!) as Programs
using folder = new TempFolder('over-bridge')
using clients = await Namespace.create()
using host = await Namespace.create()
link(clients, host)
host.shell(`ip link add br0 type bridge; ip link set br0 up
  ip link set server master br0; ip link set client master br0`)

function addresses(own: number, other: number): string {
  return `ip address add 10.1.0.${own}/24 dev eth0
    ip link add overlay type vxlan id 7 remote 10.1.0.${other} dstport 8472 dev eth0
    ip address add 10.2.0.${own}/24 dev overlay; ip link set overlay up`
}
shell(addresses(1, 2))
clients.shell(addresses(2, 1))

const flags = [
  '--tcp-address=0.0.0.0:0',
  '--http-address=127.0.0.1:0',
  `--data-path=${folder.path}`,
]
await using daemon = new DaemonProcess([...nsqd, ...flags])
await daemon.listening()
const words = ['-i', 'br0', '--decapsulate', '--strict', `--port=${daemon.tcpPort}`]
using record = host.start(...TSQ, 'record', ...words, `--output=${folder.at('a.tsqrec')}`)
await record.printing('captures')
for (const [address, lines] of [
  ['10.1.0.1', 'plain\n'],
  ['10.2.0.1', 'tunnelled\ntunnelled\n'],
]) {
  using client = clients.start(
    toNsq,
    `--nsqd-tcp-address=${address}:${daemon.tcpPort}`,
    '--topic=t',
  )
  client.child.stdin.end(lines)
  await client.ended()
}
// At once: the last packets are still in tcpdump's buffer.
record.child.kill('SIGINT')
assert.match(await record.ended(), /3 messages, 23 B/)
