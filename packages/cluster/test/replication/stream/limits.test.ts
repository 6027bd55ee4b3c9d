// The limits of docs/reference/limits.md on what waits for NATS.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { ManualClock, SILENT_LOGGER, Turn } from '@tsq/broker'

import { ReplicationMetrics } from '../../../src/replication/metrics.ts'
import { ENTRY } from '../../../src/replication/record/record.ts'
import { StreamTerm } from '../../../src/replication/term/stream-term.ts'
import { OWNER_RECORD } from '../compaction/owner.ts'

const MIB = 1024 * 1024
const [BUSY, OTHER] = [1, 2]

/** A term in a stream that acknowledges nothing. */
function silentStream(freeBytes = Infinity, quorumTimeoutMs = 15_000) {
  const clock = new ManualClock()
  const context = {
    clock,
    turn: new Turn(clock),
    metrics: new ReplicationMetrics(),
    logger: SILENT_LOGGER,
    replicaStreams: { space: { freeBytes } },
    recordBytes: MIB,
    quorumTimeoutMs,
  }
  const claim = {
    streamName: 's',
    appender: { last: 0, write: () => new Promise(() => {}), close() {} },
    term: { number: 1, writer: Buffer.alloc(8) },
  }
  return { clock, term: new StreamTerm(context as never, claim as never, () => OWNER_RECORD) }
}

function refusal(topic: number, waitingBytes: number, { freeBytes = Infinity, waitedMs = 0 } = {}) {
  const { writer } = silentStream(freeBytes).term
  // An entry of this size is queued by topic.
  writer.add(ENTRY.batch, BUSY, [Buffer.alloc(MIB)])
  writer.lastAckedMs += waitedMs
  Object.defineProperty(writer, 'waitingBytes', { value: waitingBytes })
  return writer.refusalFor(false, topic)
}

test('64 MiB wait for NATS, and 16 MiB more for topics without a queue', () => {
  for (const [topic, limit] of [
    [BUSY, 64 * MIB],
    [OTHER, 80 * MIB],
  ] as const) {
    assert.equal(refusal(topic, limit), undefined)
    assert.match(refusal(topic, limit + 1)!, /too many bytes/)
  }
})

test("a topic's queue may be as old as --quorum-timeout", () => {
  assert.equal(refusal(BUSY, 2 * MIB, { waitedMs: 15_000 }), undefined)
  assert.match(refusal(BUSY, 2 * MIB, { waitedMs: 15_001 })!, /too many bytes/)
  assert.equal(refusal(OTHER, 2 * MIB, { waitedMs: 15_001 }), undefined)
})

test("waiting publishes take at most a quarter of NATS's free space", () => {
  assert.equal(refusal(OTHER, 10 * MIB, { freeBytes: 40 * MIB }), undefined)
  assert.match(refusal(OTHER, 10 * MIB + 1, { freeBytes: 40 * MIB })!, /NATS storage is full/)
})

test('a shutdown waits 8 s for the last write, although --quorum-timeout is longer', async () => {
  const { clock, term } = silentStream(Infinity, 60_000)
  const stopped = term.stop(0)
  clock.advance(7_999)
  await settled()
  assert.equal(term.writer.isClosed, false)
  clock.advance(1)
  await settled()
  assert.equal(term.writer.isClosed, true)
  await stopped
})
