// Compares reassembly with tshark's.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import type { Segment } from '../support/conversation.ts'
import { type Damage, damaged, recut } from '../support/damage.ts'
import { pcap, pcapng } from '../support/files.ts'
import { reassemble, type CollectedStream } from '../support/collected.ts'
import { onEthernet, type Packet, V4, V6 } from '../support/packets.ts'
import { randomExchange } from '../support/random-exchange.ts'
import { follow, tsharkMissing } from '../support/tshark.ts'

const CONVERSATIONS = 4

/** Splits and reorders each side's segments, but never past their acknowledgement, where tshark gives up on them. */
function reordered(segments: readonly Segment[], seed: number): Segment[] {
  const runs: Segment[][] = []
  for (const segment of recut(segments, seed)) {
    const run = runs.at(-1)
    if (run?.[0]?.by === segment.by) run.push(segment)
    else runs.push([segment])
  }
  return runs.flatMap((run, i) => damaged(run, seed + i, { twice: 0.05, shuffledWithin: 6 }))
}

/** Several connections at once, each with its own damage. */
function manyConnections(seed: number, damage: Damage | undefined): Packet[] {
  const talks = Array.from({ length: CONVERSATIONS }, (_, n) => {
    // The second connection's sequence numbers wrap around.
    const start = { client: n === 1 ? -30_000 : 1_000, stepUs: 97 + n }
    const { segments } = randomExchange(seed + n, 200, start)
    const sent: readonly Segment[] = segments.slice(3, -3)
    const middle =
      damage === undefined ? reordered(sent, seed + n) : damaged(sent, seed + n, damage)
    const hosts = { ...(n % 2 ? V6 : V4), clientPort: 40_000 + n }
    return onEthernet([...segments.slice(0, 3), ...middle, ...segments.slice(-3)], hosts)
  })
  // Each stays in its own order.
  const packets: Packet[] = []
  for (let i = 0; talks.some((conversation) => i < conversation.length); i++) {
    packets.push(...talks.flatMap((conversation) => conversation.slice(i, i + 1)))
  }
  return packets
}

/** As tshark writes it. It doesn't mention a hole at the very end. */
function withNotes({ all, holes }: CollectedStream): Buffer {
  const parts: Buffer[] = []
  let done = 0
  for (const at of new Set(holes.map((hole) => hole.at))) {
    if (at === all.length) break
    const length = holes.reduce((sum, hole) => sum + (hole.at === at ? hole.length : 0), 0)
    const note = Buffer.from(`[${length} bytes missing in capture file]\0`)
    parts.push(all.subarray(done, at), note)
    done = at
  }
  return Buffer.concat([...parts, all.subarray(done)])
}

const cases: readonly (readonly [string, Damage?])[] = [
  ['a clean capture', {}],
  ['resegmented, duplicated and reordered'],
  ['0.1% of packets lost', { lost: 0.001 }],
  ['1% lost', { lost: 0.01 }],
  ['10% lost', { lost: 0.1 }],
]
for (const [name, damage] of cases) {
  test(`tshark reassembles the same streams: ${name}`, { skip: tsharkMissing() }, () => {
    using folder = new TempFolder('talks')
    const packets = manyConnections(name.length, damage)
    const file = damage === undefined ? pcapng(packets, { resolution: 9 }) : pcap(packets)
    const filePath = folder.at('talks.pcap')
    writeFileSync(filePath, file)
    const { connections } = reassemble(file)
    const followed = follow(filePath, CONVERSATIONS)
    assert.equal(connections.length, CONVERSATIONS)
    for (const { connection, client, nsqd } of connections) {
      const theirs = followed.find((one) => one.has(connection.client.port))!
      assert.ok(client.all.length > 50_000)
      assert.ok(withNotes(client).equals(theirs.get(connection.client.port)!), 'client')
      assert.ok(withNotes(nsqd).equals(theirs.get(4150)!), 'nsqd')
    }
  })
}
