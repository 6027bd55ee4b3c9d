// Moves in place on random layouts of batches, with a kill after every change.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { findCutInPlace } from '../../src/compaction/cut.ts'
import { CHANNEL, ManualBroker, TOPIC } from '../support/manual-broker.ts'
import type { RecordingFiles } from '../support/recording-files.ts'
import { FiniteDisk } from './finite-disk.ts'

/** A finished batch may be too small for the copies, and a batch may have several live runs. */
const BATCHES = [
  ['done'],
  ['done', 'done', 'done'],
  ['done', 'done', 'done', 'done', 'done', 'done'],
  ['done', 'done', 'done', 'done', 'done', 'done'],
  ['live'],
  ['live', 'done', 'live'],
]

/** Returns how many kills were checked. */
function run(seed: number): number {
  const random = new Random(seed)
  const disk = new FiniteDisk(1024 * 1024)
  const broker = new ManualBroker(disk, { ackAfter: 'fsync' })
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  let count = 0
  for (const batch of [...Array.from({ length: 10 }, () => random.pick(BATCHES)), ['live']]) {
    // A kill can tear only a copy that spans two blocks.
    const bodies = batch.map((kind) =>
      `${kind} ${count++}`.padEnd(random.between(300, kind === 'live' ? 6_000 : 2_000)),
    )
    broker.publishMany(TOPIC, bodies)
    broker.advance(200)
  }
  const live: string[] = []
  for (const delivery of consumer.take()) {
    if (delivery.body.startsWith('live')) live.push(delivery.body.trim())
    else consumer.finish(delivery)
  }
  disk.fillUp()
  const kills: RecordingFiles[] = []
  disk.onChange = ({ kind, file }) => {
    if (kind === 'write' && file.endsWith('.log')) kills.push(disk.afterKill())
  }
  broker.reserve.check()
  broker.advance(2_000)
  for (const files of kills) {
    const next = new ManualBroker(files)
    const reader = next.subscribe(TOPIC, CHANNEL)
    next.run()
    const found = reader.takeBodies().filter((body) => body.startsWith('live'))
    assert.deepEqual(found.map((body) => body.trim()).toSorted(), live.toSorted(), `seed ${seed}`)
  }
  return kills.length
}

test('no kill during a move in place loses a message, whatever the batches are', () => {
  let kills = 0
  for (let i = 0; i < 40; i++) kills += run(SEED + i)
  assert.ok(kills >= 40, `${kills} kills`)
})

test('the copies end before the first live message that they replace', () => {
  const live = { sequence: 3, offset: 9_000, liveBytes: 1_000, runs: 1 }
  const cutAt = (offset: number): number | undefined =>
    findCutInPlace({ bytes: 10_000, fromEnd: () => [live, { ...live, sequence: 2, offset }] })
      ?.offset
  assert.deepEqual([cutAt(8_000), cutAt(8_001)], [8_000, undefined])
})
