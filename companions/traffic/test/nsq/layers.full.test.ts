// Compression on synthetic conversations. Real ones are in decoder.full.test.ts and tls.full.test.ts.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { constants, deflateRawSync } from 'node:zlib'

import { encodeResponse } from '@tsq/protocol'
import { Random } from '@tsq/testing'

import { compressed } from './support/compressed.ts'
import { eventsOf, type EventCopy, type Step } from './support/conversation.ts'
import { Traffic } from './support/traffic.ts'
import { assertNoFalseEvents, truthIn } from './support/truth.ts'

const MIB = 1024 * 1024

const plain = new Traffic(3).consume(300)

/** Drops the events of the connection setup. */
function afterSetup(events: readonly EventCopy[]): EventCopy[] {
  return events.filter(({ kind, command }) => kind !== 'open' && command !== 'IDENTIFY')
}

for (let level = 1; level <= 9; level++) {
  test(`deflate at level ${level} is read`, () => {
    const reported = eventsOf(compressed(plain, 'deflate', level))
    assert.ok(reported.length > 600)
    assert.deepEqual(afterSetup(reported), afterSetup(eventsOf(plain)))
  })
}

for (const name of ['deflate', 'snappy'] as const) {
  test(`${name} with holes reports no false event`, () => {
    const random = new Random(5)
    const steps = compressed(plain, name)
    const truth = truthIn(eventsOf(steps))
    for (let run = 0; run < 50; run++) {
      const at = random.between(4, steps.length - 1)
      const { what } = steps[at]!
      const hole: Step = { ...steps[at]!, what: { hole: (what as Buffer).length } }
      const reported = eventsOf(steps.toSpliced(at, 1, hole))
      assertNoFalseEvents(reported, truth, `a hole at ${at}`)
      const lost = reported.findIndex(({ kind }) => kind === 'desync')
      assert.ok(lost > 0)
      // Deflate refers to what came before, so that side is lost for good.
      const { reason } = reported[lost]!
      const hasResynced = reported
        .slice(lost)
        .some((event) => event.kind === 'resync' && event.reason === reason)
      if (name === 'deflate') assert.ok(!hasResynced)
    }
  })

  test(`a ${name} decompression bomb takes little memory`, () => {
    const steps = compressed(plain, name).slice(0, 3)
    const bomb =
      name === 'deflate'
        ? deflateRawSync(Buffer.alloc(200 * MIB), { finishFlush: constants.Z_SYNC_FLUSH })
        : snappyBomb()
    const attack: Step = { ...steps.at(-1)!, what: bomb }
    const before = process.memoryUsage.rss()
    const reported = eventsOf([...steps, attack], { maxBodyBytes: MIB })
    assert.equal(reported.at(-1)!.kind, 'desync')
    const grown = process.memoryUsage.rss() - before
    assert.ok(grown < 50 * MIB, `it grew by ${grown} bytes`)
  })
}

/** A chunk of snappy that claims to hold 4 GiB. */
function snappyBomb(): Buffer {
  const block = Buffer.concat([Buffer.from([0xff, 0xff, 0xff, 0xff, 0x0f]), encodeResponse('OK')])
  const header = Buffer.alloc(8)
  header.writeUIntLE(block.length + 4, 1, 3)
  return Buffer.concat([header, block])
}
