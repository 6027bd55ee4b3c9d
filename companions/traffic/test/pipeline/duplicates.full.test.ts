// Traffic that is captured more than once.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decode, orders, producer } from '../support/decoded.ts'
import { pcap } from '../support/files.ts'
import { type Hosts, onEthernet, type Packet, V4 } from '../support/packets.ts'

const IP_ID_AT = 18
const TCP_SEQUENCE_AT = 38
const { segments } = producer(orders(10)).close()
const CONTAINER = [172, 17, 0, 2]

/** With IP identifications, which a NAT keeps. */
function seenAs(hosts: Hosts, from = 0, firstId = 1): Packet[] {
  const packets = onEthernet(segments, hosts)
  for (const [index, { bytes }] of packets.entries()) bytes.writeUInt16BE(firstId + index, IP_ID_AT)
  return packets.slice(from)
}

function interleaved(a: readonly Packet[], b: readonly Packet[]): Buffer {
  return pcap(a.flatMap((packet, index) => [packet, b[index]!]))
}

const TRANSLATIONS: Readonly<Record<string, readonly [outer: Hosts, inner: Hosts]>> = {
  DNAT: [V4, { ...V4, nsqd: CONTAINER }],
  'DNAT from another port': [
    { ...V4, nsqdPort: 14_150 },
    { ...V4, nsqd: CONTAINER },
  ],
  'DNAT with masquerading': [
    V4,
    { ...V4, nsqd: CONTAINER, client: [172, 17, 0, 1], clientPort: 50_000 },
  ],
}
for (const [name, [outer, inner]] of Object.entries(TRANSLATIONS)) {
  test(`behind ${name}, each publish counts once`, async () => {
    for (const from of [0, 4]) {
      const { bodies, isComplete, report } = await decode([
        interleaved(seenAs(outer, from), seenAs(inner, from)),
      ])
      assert.deepEqual(bodies, orders(10))
      assert.ok(isComplete, report)
    }
  })
}

const publishesAmong = async (count: number, fileCount: number) => {
  const outer = seenAs(V4)
  const inner = seenAs({ ...V4, nsqd: CONTAINER })
  // Other clients connect between the two copies of the first packet.
  const others = Array.from({ length: count - 1 }, (_, i) => {
    const [syn] = onEthernet(segments.slice(0, 1), { ...V4, clientPort: 20_000 + i })
    syn!.bytes.writeUInt32BE(0x5000_0000 + i * 0x2_0000, TCP_SEQUENCE_AT)
    return syn!
  })
  const first = [outer[0]!, ...others]
  const files =
    fileCount === 1
      ? [[...first, ...inner.flatMap((one, i) => (i === 0 ? [one] : [outer[i]!, one]))]]
      : [[...first, ...outer.slice(1)], inner.map((one) => ({ ...one, at: one.at + 1 }))]
  return (await decode(files.map((packets) => pcap(packets)))).bodies.length
}

for (const [limit, fileCount] of [
  [256, 1],
  [4_096, 2],
] as const) {
  test(`with ${fileCount} file(s), a NAT is recognised among the last ${limit} connections`, async () => {
    assert.deepEqual(
      [await publishesAmong(limit, fileCount), await publishesAmong(limit + 1, fileCount)],
      [10, 20],
    )
  })
}

test("both of nsqd's addresses are recorded, and one side fills the gaps of the other", async () => {
  const outer = seenAs(V4).filter((_, index) => index !== 8)
  const inner = seenAs({ ...V4, nsqd: CONTAINER }).filter((_, index) => index !== 12)
  const { bodies, publishes, report } = await decode([pcap(outer), pcap(inner)])
  assert.deepEqual(bodies, orders(10))
  const { nsqd, server } = publishes[0]!.publish.connection
  assert.deepEqual([nsqd, server?.aliases], ['10.0.0.1:4150', ['172.17.0.2:4150']])
  assert.match(report, /^capture complete: .* duplicate bytes ignored$/)
})

test('two captures of the same traffic count once, also with different clocks', async () => {
  for (const hosts of [V4, { ...V4, nsqd: CONTAINER }]) {
    for (const late of [0, 700, 30_000_000]) {
      const other = seenAs(hosts, 6).map((packet) => ({ ...packet, at: packet.at + late }))
      const { bodies, isComplete } = await decode([pcap(other), pcap(seenAs(V4))])
      assert.deepEqual([bodies, isComplete], [orders(10), true])
    }
  }
})

test('different connections with the same sequence numbers stay apart', async () => {
  for (const other of [
    { ...V4, clientPort: 40_002 },
    { ...V4, client: [10, 0, 0, 8] },
  ]) {
    const { bodies } = await decode([interleaved(seenAs(V4), seenAs(other, 0, 500))])
    assert.equal(bodies.length, 20)
  }
})
