// A full disk that behaves like XFS, on a smaller scale: it creates no file, but writes to and renames those that exist.

import assert from 'node:assert/strict'

import type { Random } from '@tsq/testing'

import { CHANNEL, DATA_PATH, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import { FiniteDisk } from './finite-disk.ts'

const KIB = 1024
const FOLDER = `${DATA_PATH}/topics/${TOPIC}`
export const COUNT = 161
/** The last message is among them, so that truncation alone frees nothing. */
const LIVE = Array.from({ length: COUNT }, (_, i) => i).filter((i) => i % 10 === 0 || i % 10 === 3)

/** One segment, of which a fifth is live. @param hasIndex whether its index file exists, which is then the only room. */
export function fullDisk(random: Random, batch: number, hasIndex: boolean) {
  const disk = new FiniteDisk(1024 * KIB)
  const broker = new ManualBroker(disk, { ackAfter: 'fsync', diskReserve: 256 * KIB })
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  const bodies = Array.from({ length: COUNT }, (_, i) => `${i}`.padEnd(random.between(600, 1_400)))
  for (let at = 0; at < COUNT; at += batch) {
    broker.publishMany(TOPIC, bodies.slice(at, at + batch))
    broker.advance(200)
  }
  broker.topic(TOPIC).log.seal()
  broker.advance(200)
  const indexes = disk.list(FOLDER).filter((name) => name.endsWith('.index'))
  assert.equal(indexes.length, 1)
  if (!hasIndex) disk.remove(`${FOLDER}/${indexes[0]}`)
  for (const one of consumer.take()) if (!LIVE.includes(Number(one.body))) consumer.finish(one)
  disk.fillUp()
  disk.unusableBytes = 20 * KIB
  disk.foreignBytes -= disk.unusableBytes
  disk.bytesToCreate = 80 * KIB
  return { disk, broker, consumer }
}

export function compact(broker: ManualBroker): void {
  broker.reserve.check()
  broker.advance(5_000)
}

/** Also finishes the other messages, and waits for compaction. */
export function assertDeliversLive(broker: ManualBroker): void {
  const reader = broker.subscribe(TOPIC, CHANNEL)
  broker.run()
  const numbers: number[] = []
  for (const delivery of reader.take()) {
    if (LIVE.includes(Number(delivery.body))) numbers.push(Number(delivery.body))
    else reader.finish(delivery)
  }
  assert.deepEqual(
    numbers.toSorted((a, b) => a - b),
    LIVE,
  )
  broker.advance(15_000)
}
