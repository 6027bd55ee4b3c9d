import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock, SILENT_LOGGER, Turn } from '@tsq/broker'

import { ReplicationMetrics } from '../../../src/replication/metrics.ts'
import { ENTRY } from '../../../src/replication/record/record.ts'
import { FencedAppender } from '../../../src/replication/stream/fenced-appender.ts'
import type { RecordStream } from '../../../src/replication/stream/replica-streams.ts'
import { StreamWriter } from '../../../src/replication/stream/writer.ts'
import { OWNER_RECORD } from '../compaction/owner.ts'
import { breathe } from './fenced-appender.schedules.ts'

const [BURST, OTHER] = [1, 2]

/** A writer with a burst of 200 batches of 100 kB, on a link with this rate. */
function setUp(bytesPerMs: number) {
  const clock = new ManualClock()
  const appends: number[] = []
  const stream: RecordStream = {
    append: (record, last) => {
      appends.push(last)
      return new Promise((resolve) =>
        clock.after(record.length / bytesPerMs, () => resolve(last + 1)),
      )
    },
    firstFrom: () => Promise.resolve(undefined),
    reconnect: () => assert.fail('reconnected'),
  }
  const limits = { recordBytes: 1024 * 1024, quorumTimeoutMs: 15_000 }
  const writer = new StreamWriter(
    { clock, turn: new Turn(clock), metrics: new ReplicationMetrics(), ...limits },
    {
      streamName: 's',
      appender: new FencedAppender(stream, clock, 0),
      term: { number: 1, writer: Buffer.alloc(8) },
      ownerRecord: () => OWNER_RECORD,
    },
    { onRecord() {}, onLost() {}, onChanges() {}, logger: SILENT_LOGGER },
  )
  const put = (topic: number, bytes: number, acked: () => void): void =>
    writer.put(ENTRY.batch, topic, [Buffer.alloc(bytes)], { replica: { acked }, end: 1 })
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 50) {
      clock.advance(50)
      clock.run()
      await breathe()
    }
  }
  const acked: number[] = []
  for (let i = 0; i < 200; i++) put(BURST, 100_000, () => acked.push(i))
  return { writer, appends, acked, put, pass }
}

test('on a slow link, a burst neither holds up another topic nor is sent twice', async () => {
  const { writer, appends, acked, put, pass } = setUp(400)
  await pass(17_000)
  assert.match(writer.refusalFor(false, BURST)!, /too many bytes/)
  assert.equal(writer.refusalFor(false, OTHER), undefined)
  let isAcked = false
  put(OTHER, 100, () => (isAcked = true))
  await pass(1_000)
  assert.ok(isAcked)
  await pass(40_000)
  assert.deepEqual(acked, [...Array(200).keys()])
  assert.deepEqual(appends, [...new Set(appends)])
  assert.equal(writer.refusalFor(false, BURST), undefined)
})

test('on a fast link, a burst fills its records', async () => {
  const { appends, acked, pass } = setUp(100_000)
  await pass(2_000)
  assert.equal(acked.length, 200)
  assert.ok(appends.length <= 21, `${appends.length} records`)
})
