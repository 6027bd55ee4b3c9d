import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import path from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { ManualClock } from '@tsq/broker'
import { SEED } from '@tsq/testing'

import { FencedAppender, StreamLost } from '../../../src/replication/stream/fenced-appender.ts'
import type { RecordStream } from '../../../src/replication/stream/replica-streams.ts'
import { breathe, recordOf } from './fenced-appender.schedules.ts'
import { MemoryStreams } from './memory-streams.ts'

const SCHEDULES = 100_000

test('with two competing writers, the next owner reads everything that was acknowledged', async (t) => {
  // In a child process, because the test runner tracks every promise, which is ten times slower.
  const program = path.join(import.meta.dirname, 'fenced-appender.schedules.js')
  const { stdout } = await promisify(execFile)(process.execPath, [
    program,
    String(SCHEDULES),
    String(SEED),
  ])
  t.diagnostic(stdout.trim())
  const { taken, kept } = JSON.parse(stdout) as {
    readonly taken: number
    readonly kept: number
  }
  assert.ok(taken > SCHEDULES / 10 && kept > SCHEDULES / 10)
})

test('another server is tried when this one has not answered for a while', async () => {
  const clock = new ManualClock()
  let reconnects = 0
  const silent: RecordStream = {
    append: () => new Promise(() => {}),
    firstFrom: () => new Promise(() => {}),
    reconnect: () => (reconnects += 1),
  }
  void new FencedAppender(silent, clock, 0).write(recordOf('owner', 0))
  for (let second = 0; second < 30; second++) {
    clock.advance(1_000)
    await breathe()
  }
  assert.ok(reconnects >= 3 && reconnects <= 6, `${reconnects} times`)
})

test('an owner detects a takeover, even if the claim has been purged since', async () => {
  const replicaStreams = new MemoryStreams()
  await replicaStreams.create('1_a', 1, 'key')
  const appender = new FencedAppender(replicaStreams.stream('1_a'), new ManualClock(), 0)
  await appender.write(recordOf('owner', 0))
  const other = new FencedAppender(replicaStreams.stream('1_a'), new ManualClock(), 1)
  await other.write(recordOf('claimer', 0))
  await other.write(recordOf('claimer', 1))
  await replicaStreams.purge('1_a', 3)
  const isLost = assert.rejects(appender.write(recordOf('owner', 1)), StreamLost)
  const late = new Promise((resolve) => setImmediate(resolve, 'late'))
  assert.notEqual(await Promise.race([isLost, late]), 'late')
})

test('publishers wait little longer than an election takes', async () => {
  const clock = new ManualClock()
  const ledFromMs = 8_100
  const stream: RecordStream = {
    // Without a leader, appends fail and reads get no response.
    append: async () => {
      if (clock.now() < ledFromMs) throw new Error('no responders')
      return 1
    },
    firstFrom: () => new Promise(() => {}),
    reconnect: () => {},
  }
  const written = new FencedAppender(stream, clock, 0)
    .write(recordOf('owner', 0))
    .then(() => clock.now())
  for (let ms = 0; ms < 15_000; ms += 100) {
    clock.advance(100)
    await breathe()
  }
  assert.ok((await written) <= ledFromMs + 1_000, `${await written} ms`)
})
