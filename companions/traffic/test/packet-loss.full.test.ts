// Decodes damaged captures: no event may be invented, and no latency may be wrong.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { CapturedPackets } from '../src/capture/captured-packets.ts'
import { NsqDecoder } from '../src/nsq/decoder.ts'
import { Reassembly } from '../src/tcp/reassembly.ts'
import { type EventCopy, copyEvent, type Step } from './nsq/support/conversation.ts'
import { Traffic } from './nsq/support/traffic.ts'
import { assertNoFalseEvents, CAPTURE_EVENTS, truthIn } from './nsq/support/truth.ts'
import type { Segment } from './support/conversation.ts'
import { type Damage, damaged, recut } from './support/damage.ts'
import { PORTS } from './support/collected.ts'
import { ip } from './support/packets.ts'
import { segmentsOf } from './support/traffic-segments.ts'

const RUNS = Number(process.env['TSQ_DAMAGE_RUNS'] ?? 5)
const RAW = 101

function eventsOf(segments: readonly Segment[], snapLength = Infinity): EventCopy[] {
  const events: EventCopy[] = []
  const decoder = new NsqDecoder((event) => void events.push(copyEvent(event)), {
    keptBytes: 1 << 20,
  })
  const reassembly = new Reassembly(PORTS, decoder.onConnection)
  const packets = new CapturedPackets(reassembly)
  for (const segment of segments) {
    const packet = ip(segment)
    const captured = Math.min(packet.length, snapLength)
    packets.packet(packet, 0, captured, packet.length - captured, segment.at, RAW)
  }
  reassembly.end()
  return events
}

/** Excludes events with inexact times: those whose last bytes are missing, and the end of a connection. */
function isTimed({ kind, isWhole, age }: EventCopy): boolean {
  return kind !== 'close' && (isWhole !== false || age !== undefined)
}

const KINDS: Readonly<Record<string, (seed: number) => readonly Step[]>> = {
  'a consumer': (seed) => new Traffic(seed).consume(300),
  'a publisher': (seed) => new Traffic(seed).publish(300, 20),
}

const LOSSES: readonly (readonly [string, Damage, number?])[] = [
  ['0.1% of packets lost', { lost: 0.001 }],
  ['1% lost', { lost: 0.01 }],
  ['10% lost', { lost: 0.1 }],
  ['10% lost, others duplicated and reordered', { lost: 0.1, twice: 0.1, shuffledWithin: 10 }],
  ['packets cut at 1,500 bytes', {}, 1_500],
  ['packets cut at 128 bytes', {}, 128],
  ['packets cut at 64 bytes', {}, 64],
]

for (const [kind, make] of Object.entries(KINDS)) {
  test(`${kind}: duplicated, resegmented and reordered packets change no event`, () => {
    for (let seed = SEED; seed < SEED + RUNS; seed++) {
      const segments = segmentsOf(make(seed))
      const clean = eventsOf(segments)
      assert.ok(clean.length > 300)
      const sent = recut(segments.slice(3, -3), seed)
      const shuffled = damaged(sent, seed, { twice: 0.1, shuffledWithin: 4 })
      const reported = eventsOf([...segments.slice(0, 3), ...shuffled, ...segments.slice(-3)])
      assert.deepEqual(reported, clean)
    }
  })

  for (const [name, damage, snapLength] of LOSSES) {
    test(`${kind}: ${name}: every reported event is real`, () => {
      let reported = 0
      for (let seed = SEED; seed < SEED + RUNS; seed++) {
        const segments = segmentsOf(make(seed))
        const events = eventsOf(damaged(segments, seed, damage), snapLength).filter(isTimed)
        assertNoFalseEvents(events, truthIn(eventsOf(segments)), `seed ${seed}`)
        reported += events.filter((event) => !CAPTURE_EVENTS.has(String(event.kind))).length
      }
      assert.ok(reported > RUNS, `only ${reported} events were reported`)
    })
  }
}
