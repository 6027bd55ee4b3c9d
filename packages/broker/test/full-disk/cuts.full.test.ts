import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random } from '@tsq/testing'

import { CHANNEL, DATA_PATH, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import type { RecordingFiles } from '../support/recording-files.ts'
import { FiniteDisk } from './finite-disk.ts'

const FOLDER = `${DATA_PATH}/topics/${TOPIC}`
const BODIES = Array.from({ length: 121 }, (_, i) => `${i}`.padEnd(1_000))
/** The last message is among them, so that truncation alone frees nothing. */
const LIVE = new Set(BODIES.filter((_, i) => i % 6 === 0))

for (const [how, batch, freeBytes] of [
  ['between batches', 5, 4_096],
  ['within a batch', BODIES.length, 4_096],
  ['in place', 1, 0],
] as const) {
  test(`a segment that fills the disk is cut ${how}, and a crash at any point loses nothing`, () => {
    const random = new Random(1)
    const { disk, broker } = fullDisk(batch, freeBytes)
    const crashes: RecordingFiles[] = []
    disk.onChange = ({ kind, file }) => {
      // A truncation that is not synced may leave a damaged part of what it removed.
      if (kind === 'truncate' && file.endsWith('.log')) {
        for (let i = 0; i < 20; i++) crashes.push(disk.afterPowerCut(random, true))
      }
      crashes.push(
        disk.afterKill(),
        disk.afterPowerCut(random, true),
        disk.afterPowerCut(random, false),
      )
    }
    broker.reserve.check()
    broker.advance(2_000)
    assert.ok(disk.space().freeBytes > 80_000)

    for (const files of crashes) {
      // The first start compacts what the crash has left, which must not mislead the second.
      assertDeliversLive(new ManualBroker(files))
      assertDeliversLive(new ManualBroker(files.afterKill()))
    }
  })
}

for (const [operation, batch] of [
  ['truncate', 5],
  ['writevAt', BODIES.length],
] as const) {
  test(`a cut loses nothing if its ${operation} takes effect but reports an error`, (t) => {
    const { disk, broker } = fullDisk(batch, 4_096)
    let isSplit = false
    let failures = 0
    disk.onChange = ({ kind }) => {
      if (kind === 'rename')
        isSplit = disk.list(FOLDER).filter((name) => name.endsWith('.log')).length > 1
    }
    const original = disk[operation].bind(disk) as (...args: unknown[]) => unknown
    t.mock.method(disk, operation, (...args: unknown[]) => {
      const result = original(...args)
      if (isSplit && args[1] !== 0 && failures++ === 0) throw new Error('EIO: i/o error')
      return result
    })
    broker.reserve.check()
    broker.advance(2_000)
    assert.ok(failures > 0)
    assertDeliversLive(new ManualBroker(disk.afterKill()))
  })
}

for (const share of [0, 0.5, 1]) {
  test(`a move in place loses nothing if any write fails after ${share * 100} % of its bytes`, (t) => {
    for (let failing = 1; ; failing++) {
      const { disk, broker, consumer } = fullDisk(1, 0)
      let writes = 0
      const original = disk.writevAt.bind(disk)
      t.mock.method(disk, 'writevAt', (descriptor: number, buffers: Buffer[], position: number) => {
        if (++writes !== failing) return original(descriptor, buffers, position)
        const bytes = Buffer.concat(buffers)
        original(descriptor, [bytes.subarray(0, bytes.length * share)], position)
        throw new Error('EIO: i/o error')
      })
      broker.reserve.check()
      broker.advance(2_000)
      if (writes < failing) return assert.ok(failing > 2)
      assertDeliversLive(new ManualBroker(disk.afterKill()))
      consumer.leave()
      assertDeliversLive(broker)
    }
  })
}

function fullDisk(batch: number, freeBytes: number) {
  const disk = new FiniteDisk(1024 * 1024)
  const broker = new ManualBroker(disk, { ackAfter: 'fsync' })
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  for (let at = 0; at < BODIES.length; at += batch) {
    broker.publishMany(TOPIC, BODIES.slice(at, at + batch))
    broker.advance(200)
  }
  for (const delivery of consumer.take()) if (!LIVE.has(delivery.body)) consumer.finish(delivery)
  disk.fillUp()
  disk.foreignBytes -= freeBytes
  return { disk, broker, consumer }
}

/** Also finishes the other messages, and waits for compaction. */
function assertDeliversLive(broker: ManualBroker): void {
  const reader = broker.subscribe(TOPIC, CHANNEL)
  broker.run()
  const bodies: string[] = []
  for (const delivery of reader.take()) {
    if (LIVE.has(delivery.body)) bodies.push(delivery.body)
    else reader.finish(delivery)
  }
  assert.deepEqual(bodies.toSorted(), [...LIVE].toSorted())
  broker.advance(15_000)
}
