// A 10 KB conversation gives the same events however its packets are split, duplicated and reordered.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { CapturedPackets } from '../src/capture/captured-packets.ts'
import { NsqDecoder } from '../src/nsq/decoder.ts'
import { Reassembly } from '../src/tcp/reassembly.ts'
import { type EventCopy, copyEvent, type Step } from './nsq/support/conversation.ts'
import { Traffic } from './nsq/support/traffic.ts'
import { ACK, type Segment } from './support/conversation.ts'
import { damaged, recut } from './support/damage.ts'
import { PORTS } from './support/collected.ts'
import { ip } from './support/packets.ts'
import { segmentsOf } from './support/traffic-segments.ts'

const RUNS = Number(process.env['TSQ_DAMAGE_RUNS'] ?? 100)
const RAW = 101
const BYTES = 10_000

const SEEDS = Array.from({ length: 100 }, (_, index) => index + 1)

const conversations = {
  'a consumer': busiest((seed) => new Traffic(seed).consume(60)),
  'a publisher': busiest((seed) => new Traffic(seed).publish(60, 5)),
}

/** Among many seeds, the conversation with the most steps in its first `BYTES` bytes. */
function busiest(make: (seed: number) => readonly Step[]): readonly Segment[] {
  const begins = SEEDS.map((seed) => {
    let bytes = 0
    return make(seed).filter(({ what }) => (bytes += (what as Buffer).length) <= BYTES)
  })
  return segmentsOf(begins.toSorted((a, b) => b.length - a.length)[0]!)
}

function eventsOf(segments: readonly Segment[]): EventCopy[] {
  const events: EventCopy[] = []
  const decoder = new NsqDecoder((event) => void events.push(copyEvent(event)), {
    keptBytes: 1 << 20,
  })
  const reassembly = new Reassembly(PORTS, decoder.onConnection)
  const packets = new CapturedPackets(reassembly)
  for (const segment of segments) {
    const packet = ip(segment)
    packets.packet(packet, 0, packet.length, 0, segment.at, RAW)
  }
  reassembly.end()
  return events
}

for (const [name, segments] of Object.entries(conversations)) {
  const expected = eventsOf(segments)
  const text = JSON.stringify(expected)
  const assertSame = (reported: readonly EventCopy[], how?: string): void => {
    // Comparing strings is much faster.
    if (JSON.stringify(reported) !== text) assert.deepEqual(reported, expected, how)
  }

  test(`${name}: split at every byte`, () => {
    assert.ok(expected.length > 15, String(expected.length))
    for (const [index, segment] of segments.entries()) {
      const { bytes, sequence } = segment
      for (let at = 1; at < bytes.length; at++) {
        const first = { ...segment, flags: ACK, bytes: bytes.subarray(0, at) }
        const second = { ...segment, sequence: (sequence + at) >>> 0, bytes: bytes.subarray(at) }
        assertSame(eventsOf(segments.toSpliced(index, 1, first, second)))
      }
    }
  })

  test(`${name}: split, duplicated and reordered`, () => {
    const [begin, sent, end] = [segments.slice(0, 3), segments.slice(3, -3), segments.slice(-3)]
    for (let seed = SEED; seed < SEED + RUNS; seed++) {
      const mixed = damaged(recut(sent, seed), seed, { twice: 0.2, shuffledWithin: 8 })
      assertSame(eventsOf([...begin, ...mixed, ...end]), `seed ${seed}`)
    }
  })
}
