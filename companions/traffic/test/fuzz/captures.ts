// Fuzzes capture files: each must be read to its end or refused with a reason. For a long run:
// node companions/traffic/dist/test/fuzz/captures.js

import assert from 'node:assert/strict'

import { plain } from '@tsq/daemon/command'
import { Random, runInParts } from '@tsq/testing'

import { CaptureError } from '../../src/capture/capture-error.ts'
import type { NsqEvent } from '../../src/nsq/event.ts'
import { Redaction } from '../../src/fields/redaction.ts'
import { LinesView } from '../../src/show/lines-view.ts'
import { SummaryView } from '../../src/show/summary/summary-view.ts'
import type { View } from '../../src/show/view.ts'
import { Traffic } from '../nsq/support/traffic.ts'
import { pcap, pcapng } from '../support/files.ts'
import { onEthernet, type Packet, V6 } from '../support/packets.ts'
import { BODIES, show } from '../support/render.ts'
import { sampleCapture } from '../support/sample-capture.ts'
import { segmentsOf } from '../support/traffic-segments.ts'

/** Captures per seed. */
const TIMES = 1_000
/** The share of captures that is rendered, which costs far more than decoding. */
const SHOWN = 0.02
const MAX_PACKETS = 12

const CONVERSATIONS: readonly (readonly Packet[])[] = [
  sampleCapture(),
  onEthernet(segmentsOf(new Traffic(1).consume(20)), V6),
  onEthernet(segmentsOf(new Traffic(2).publish(20, 5))),
]

function mutated(random: Random, bytes: Buffer, maxChanges: number): Buffer {
  const copy = Buffer.from(bytes)
  for (let left = random.between(1, maxChanges); left > 0; left--) {
    const at = random.below(copy.length)
    if (random.chance(0.3)) copy[at] = random.pick([0, 1, 127, 128, 255])
    else if (random.chance(0.5)) copy[at]! ^= 1 << random.below(8)
    else copy.copy(copy, at, random.below(copy.length), random.below(copy.length))
  }
  return copy
}

/** Part of a conversation, or all of it. */
function packetsOf(random: Random, isShort: boolean): readonly Packet[] {
  const conversation = random.pick(CONVERSATIONS)
  const from = random.chance(0.5) ? 0 : random.below(conversation.length - 1)
  return isShort ? conversation.slice(from, from + random.between(1, MAX_PACKETS)) : conversation
}

/** Mostly damages the TCP segment, and sometimes the headers before it too. */
function damagedIn(random: Random, packet: Packet): Packet {
  if (!random.chance(0.2)) return packet
  const from = random.chance(0.2) ? 12 : 34
  const [head, tail] = [packet.bytes.subarray(0, from), packet.bytes.subarray(from)]
  return { ...packet, bytes: Buffer.concat([head, mutated(random, tail, 3)]) }
}

const checked: View = {
  event: ({ start, end, source, session }: NsqEvent) => {
    assert.ok(start <= end && end <= source.length)
    assert.ok(session.inFlight >= 0)
  },
}

const write = (): void => {}

function anyView(random: Random): View {
  return random.pick([
    () => new SummaryView(write, plain),
    () => new SummaryView(write, plain, true),
    () => LinesView.asText(write, plain, BODIES),
    () => LinesView.asJson(write, { maxBytes: 50, redaction: new Redaction(['name']) }),
  ])()
}

function read(file: Buffer, view: View): 'read' | 'refused' {
  try {
    show(file, view)
    return 'read'
  } catch (error) {
    if (error instanceof CaptureError) return 'refused'
    throw error
  }
}

export interface Outcome {
  readonly read: number
  readonly refused: number
}

/** Half of the files are damaged anywhere, and half only inside their packets. */
export function fuzzCaptures(seed: number, times = TIMES): Outcome {
  const random = new Random(seed)
  const outcome = { read: 0, refused: 0 }
  for (let time = 0; time < times; time++) {
    const isShown = random.chance(SHOWN)
    const view = isShown ? anyView(random) : checked
    const packets = packetsOf(random, !isShown)
    try {
      if (time % 2 === 0) {
        const file = random.chance(0.5) ? pcap(packets) : pcapng(packets, { resolution: 9 })
        outcome[read(mutated(random, file, 5), view)]++
      } else {
        const file = pcap(packets.map((packet) => damagedIn(random, packet)))
        assert.equal(read(file, view), 'read')
      }
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
    }
  }
  return outcome
}

if (process.argv[1] === import.meta.filename) {
  await runInParts({ name: 'sniffer-captures', unit: 'captures', goal: 10_000_000 }, (seed) => {
    fuzzCaptures(seed)
    return TIMES
  })
}
