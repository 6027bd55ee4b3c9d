// The limits of docs/reference/limits.md on moving a log into a partition.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock, PublishFailure, Switchover } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { Participation } from '../../src/partitions/conversion/participation.ts'
import { obstaclesTo } from '../../src/partitions/conversion/survey.ts'
import { Transfer } from '../../src/partitions/conversion/transfer.ts'

const MIB = 1024 * 1024
const topic = 't' as TopicName

function obstaclesWith(freeBytes: number, freeDiskBytes: number): string[] {
  const context = { catalog: new Map(), replicaStreams: { space: { freeBytes } } }
  const report = { sources: [{ bytes: 100 * MIB, copiedBytes: 0 }], occupied: [], freeDiskBytes }
  return obstaclesTo(context as never, topic, [{ address: 'a', report }] as never)
}

test('a log needs room for 1.25 times its size, in NATS and on disk', () => {
  const room = 125 * MIB
  assert.deepEqual(obstaclesWith(room, room), [])
  assert.deepEqual(obstaclesWith(room - 1, room - 1), [
    'the copy needs 125 MiB, and NATS has 124 MiB free',
    'the copy needs 125 MiB, and the disk of a has 124 MiB free',
  ])
})

/** Returns the passes of a copy that finds much to do in this many, each of which takes `passMs`. */
async function passesOf(busyPasses: number, passMs: number): Promise<number> {
  const clock = new ManualClock()
  let passes = 0
  const sources = () => {
    passes += 1
    clock.advance(passMs)
    return []
  }
  const { signal } = new AbortController()
  const shard = { context: { clock }, isServing: () => true }
  const transfer = new Transfer(shard as never, { topic, idPrefix: 0, sources, signal })
  Object.defineProperty(transfer, 'copiedBytes', {
    get: () => Math.min(passes, busyPasses) * 1024 * MIB,
  })
  await transfer.catchUp()
  return passes
}

test('a copy has 10 passes to catch up, and then fails unless the last was short', async () => {
  assert.equal(await passesOf(9, 5_001), 10)
  await assert.rejects(passesOf(10, 5_001), /arrive faster than they are copied/)
  assert.equal(await passesOf(Infinity, 5_000), 10)
})

test('calls wait 20 s for the switch, and are then refused', () => {
  const clock = new ManualClock()
  const switchovers = new Map<string, unknown>()
  const broker = { list: () => [], find: () => undefined, replicated: { switchovers } }
  new Participation({ clock, broker } as never, topic, 'id').pause()
  clock.advance(19_999)
  assert.ok(switchovers.get(topic) instanceof Switchover)
  clock.advance(1)
  assert.ok(!(switchovers.get(topic) instanceof Switchover))
  assert.ok(switchovers.get(topic) instanceof PublishFailure)
})
