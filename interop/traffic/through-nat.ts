// Run by `namespaces.test.ts`. Clients that are already connected publish through DNAT, and the router's traffic is
// captured into rotated files. After a replay, every channel of the target must hold what the source's holds.

import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

import {
  type ChannelStats,
  Client,
  DaemonProcess,
  Random,
  SEED,
  TempFolder,
  type TopicStats,
} from '@tsq/testing'

import { interopFolder } from '../folders.ts'
import { link, Namespace, Program, shell, TSQ, waitUntil } from './network.ts'

export interface Programs {
  readonly nsqd: readonly string[]
  readonly toNsq: string
  readonly python: string
}

const TOPICS = ['go', 'go-snappy', 'python', 'http']
const CHANNELS = ['billing', 'audit']
const LINES = 150
const PUBLISHED = '10.1.0.1'
const INTERNAL = '10.2.0.2'

const { nsqd, toNsq, python } = JSON.parse(process.argv[2]!) as Programs
using folder = new TempFolder('through-nat')
using clients = await Namespace.create()
using router = await Namespace.create()
link(clients, router)
shell(`ip address add ${INTERNAL}/24 dev eth0; ip route add default via 10.2.0.1`)
clients.shell('ip address add 10.1.0.2/24 dev eth0')
router.shell(`ip address add ${PUBLISHED}/24 dev client; ip address add 10.2.0.1/24 dev server
  echo 1 > /proc/sys/net/ipv4/ip_forward
  nft add table ip nat
  nft add chain ip nat in '{ type nat hook prerouting priority -100; }'
  nft add rule ip nat in ip daddr ${PUBLISHED} dnat to ${INTERNAL}`)

async function startNsqd(name: string): Promise<DaemonProcess> {
  mkdirSync(folder.at(name))
  const addresses = ['--tcp-address=0.0.0.0:0', '--http-address=0.0.0.0:0']
  const daemon = new DaemonProcess([...nsqd, ...addresses, `--data-path=${folder.at(name)}`])
  await daemon.listening()
  for (const topic of TOPICS) await post(daemon, `/topic/create?topic=${topic}`)
  await forEachChannel(daemon, '/channel/create')
  return daemon
}

async function post({ httpAddress }: DaemonProcess, path: string): Promise<void> {
  assert.ok((await fetch(`http://${httpAddress}${path}`, { method: 'POST' })).ok, path)
}

async function forEachChannel(daemon: DaemonProcess, path: string): Promise<void> {
  for (const topic of TOPICS) {
    for (const channel of CHANNELS) await post(daemon, `${path}?topic=${topic}&channel=${channel}`)
  }
}

async function statsOf(daemon: DaemonProcess): Promise<readonly TopicStats[]> {
  return (JSON.parse(await daemon.get('/stats?format=json')) as { topics: TopicStats[] }).topics
}

/** The sorted bodies of every channel. @param skipped messages that a topic got before the capture */
async function contentsOf(
  daemon: DaemonProcess,
  skipped: Readonly<Record<string, number>> = {},
): Promise<Map<string, string[]>> {
  const contents = new Map<string, string[]>()
  for (const { topic_name: topic, message_count: count } of await statsOf(daemon)) {
    for (const channel of CHANNELS) {
      using client = await Client.open(`127.0.0.1:${daemon.tcpPort}`)
      await client.request('IDENTIFY', '{"output_buffer_size":-1}')
      await client.subscribe(topic, channel, 2_500)
      const messages = await client.take(count - (skipped[topic] ?? 0))
      contents.set(`${topic}/${channel}`, messages.map(({ text }) => text).toSorted())
    }
  }
  return contents
}

await using source = await startNsqd('source')
await using target = await startNsqd('target')
const { tcpPort, httpPort } = source
const tcp = `--nsqd-tcp-address=${PUBLISHED}:${tcpPort}`
using go = clients.start(toNsq, tcp, '--topic=go')
using goSnappy = clients.start(toNsq, tcp, '--topic=go-snappy', '--producer-opt=snappy')
using pynsq = clients.start(
  python,
  join(interopFolder, 'python/publish.py'),
  tcp,
  '--topic=python',
  '--times=1',
)
using http = clients.start(
  python,
  join(interopFolder, 'traffic/http_publish.py'),
  `${PUBLISHED}:${httpPort}`,
  'http',
)

// go-nsq connects with its first publish.
for (const { child } of [go, goSnappy]) child.stdin.write('before the capture\n')
const isFilled = ({ depth }: ChannelStats): boolean => depth > 0
await waitUntil('all clients are connected', async () => {
  const filled = (await statsOf(source)).flatMap(({ channels }) => channels.filter(isFilled))
  const answered = clients.shell('ss -Htni state established').match(/bytes_received/g)
  return filled.length === 4 && answered?.length === 4
})
await forEachChannel(source, '/channel/empty')

mkdirSync(folder.at('captures'))
const flags = `-i any -U -B 65536 -Z root -C 1 -w ${folder.at('captures/cap')}`.split(' ')
using tcpdump = router.start('tcpdump', ...flags, `tcp port ${tcpPort} or tcp port ${httpPort}`)
await tcpdump.printing('listening on')
const random = new Random(SEED)
for (const { child } of [go, goSnappy, pynsq, http]) {
  const sizes = Array.from({ length: LINES }, (_, n) =>
    n % 25 === 3 ? 50_000 : random.between(1, 200),
  )
  child.stdin.end(sizes.map((size) => `${random.bytes(size).toString('hex')}\n`).join(''))
}
await Promise.all([go, goSnappy, pynsq, http].map((client) => client.ended()))
const captures = (): string[] =>
  readdirSync(folder.at('captures'))
    .toSorted()
    .map((name) => folder.at(`captures/${name}`))
await clients
  .start(
    python,
    '-c',
    `import http.client as h; c = h.HTTPConnection('${PUBLISHED}:${httpPort}'); c.request('GET', '/end-of-capture'); c.getresponse().read()`,
  )
  .ended()
// nsqd's response to that request is the last payload, and the only one with this text.
await waitUntil('tcpdump has written everything', () =>
  captures().some((file) => readFileSync(file).includes('NOT_FOUND')),
)
tcpdump.child.kill('SIGINT')
assert.match(await tcpdump.ended(), /\n0 packets dropped by kernel/)
assert.ok(captures().length > 10, 'cap10 must sort before cap2')

const ports = `--port=${tcpPort},${httpPort}`
const recording = folder.at('all.tsqrec')
const recorded = await new Program([
  ...TSQ,
  'record',
  '--strict',
  ports,
  `--output=${recording}`,
  ...captures(),
]).ended()
assert.doesNotMatch(recorded, /response was not captured/)
await new Program([
  ...TSQ,
  'replay',
  '--strict',
  '--speed=max',
  `--to=127.0.0.1:${target.tcpPort}`,
  recording,
]).ended()
const refused = new Program([
  ...TSQ,
  'replay',
  ports,
  `--to=127.0.0.1:${source.tcpPort}`,
  ...captures(),
])
assert.match(await refused.ended(1), /--same-cluster/)

const expected = await contentsOf(source, { go: 1, 'go-snappy': 1 })
assert.deepEqual(await contentsOf(target), expected)
const counts = TOPICS.map((topic) => expected.get(`${topic}/billing`)?.length)
assert.deepEqual(counts, [LINES, LINES, LINES, 7 * LINES])
console.log(`${captures().length} files; ${recorded.replaceAll('\n', '; ')}`)
