import assert from 'node:assert/strict'
import { describe, test } from 'node:test'

import { SEED } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import { decodeCheckpoint, encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts'
import { FrameEncoder } from '../../../src/checkpoint/format/frame.ts'
import type { SavedLeases } from '../../../src/checkpoint/format/leases.ts'
import { doAll } from '../../../src/base/steps.ts'
import { deadLetters, MemoryBroker, withSettings } from '../../support/memory-broker.ts'
import { GRACE_MS, holderOf, PERIOD_MS, Worker } from './worker.ts'

const CHECKPOINT_MS = 1_100
const HOUR_MS = 3_600_000
const REPLACING = { '##id': 'job', '##replace': 'true' }

describe('a restart', () => {
  test('gives a lease a whole period from when clients can connect', async () => {
    const first = withSettings({ max_attempts: 1, order_by: 'json:/k', max_run_time: '1d' })
    const worker = new Worker(first.c)
    first.pub('{"k":1,"n":1}', '{"k":1,"n":2}')
    first.advance(PERIOD_MS - 1)
    const broker = await first.reopen(HOUR_MS)
    broker.setReachable(false)
    broker.pass(2.5 * PERIOD_MS)
    broker.setReachable(true)
    const other = new Worker(broker.c, holderOf(2))
    broker.pass(PERIOD_MS - 1)
    assert.deepEqual(other.takeRuns(), [])
    assert.equal(other.fin(worker.takeLeased()[0]!), 'done')
    broker.run()
    assert.deepEqual(other.takeRuns(), ['{"k":1,"n":2}#1'])
  })

  test('keeps the attempts of a lease, and the start of its max_run_time', async () => {
    const first = withSettings({ max_attempts: 2, max_run_time: '100s' })
    const worker = new Worker(first.c)
    first.pub('a')
    worker.req(worker.takeLeased()[0]!)
    first.run()
    const broker = await first.reopen(90_000)
    new Worker(broker.c, holderOf(1, 2)).renew(...worker.takeLeased())
    broker.pass(9_000)
    assert.equal(broker.c.stats().leasedCount, 1)
    broker.pass(1_100)
    assert.deepEqual(deadLetters(broker), ['a'])
  })

  test('charges no lease that is never claimed, and ends it sooner if its holder had left before', async () => {
    const first = withSettings({ max_attempts: 3 })
    const [killed, connected] = [1, 2].map(
      (one) => new Worker(first.c, holderOf(one), { readyCount: 1 }),
    )
    first.pub('of killed', 'of connected')
    killed!.leave()
    assert.equal(connected!.inFlight, 1)
    const broker = await first.reopen()
    const next = new Worker(broker.c, holderOf(3))
    broker.pass(GRACE_MS + 1)
    assert.deepEqual(next.takeRuns(), ['of killed#1'])
    broker.pass(PERIOD_MS - GRACE_MS)
    assert.deepEqual(next.takeRuns(), ['of connected#1'])
  })

  test('finds the leases of the last frame of changes, and no others', () => {
    const first = new MemoryBroker()
    const worker = new Worker(first.c)
    for (let i = 0; i < 1_100; i++) first.publish('t', 'later', HOUR_MS)
    first.pub('ended')
    first.pass(CHECKPOINT_MS)
    const [ended] = worker.takeLeased()
    worker.req(ended!, 'failed', HOUR_MS)
    first.pub('running')
    first.pass(CHECKPOINT_MS)
    assert.ok(first.c.own.saves.file.added.bytes > 0)
    const broker = first.afterKill()
    const next = new Worker(broker.c, holderOf(1, 2))
    assert.deepEqual(next.renew(ended!, ...worker.takeLeased()), ['lost', 'done'])
    assert.equal(broker.c.stats().deferredCount, 1_101)
  })
})

describe('a crash does not bring back the lease of a job', () => {
  test('that was dead-lettered', () => {
    const first = withSettings({ max_attempts: 1 })
    const worker = new Worker(first.c)
    first.pub('a')
    first.pass(CHECKPOINT_MS)
    worker.req(worker.takeLeased()[0]!)
    first.run()
    const broker = first.afterKill()
    assert.deepEqual([broker.c.own.pendingCount, deadLetters(broker)], [0, ['a']])
  })

  test('that was replaced after it had failed', () => {
    const first = withSettings({ track_ids: true, dedupe_by: 'id' })
    const worker = new Worker(first.c)
    first.publish('t', 'old', 0, { '##id': 'job' })
    first.pass(CHECKPOINT_MS)
    worker.req(worker.takeLeased()[0]!, 'failed', HOUR_MS)
    first.publish('t', 'new', HOUR_MS, REPLACING)
    first.run()
    const { leasedCount, depth, deferredCount } = first.afterKill().c.stats()
    assert.deepEqual([leasedCount, depth, deferredCount], [0, 0, 1])
  })
})

test('a job that was running when its replacement was published goes on after a restart', async () => {
  const first = withSettings({ track_ids: true, dedupe_by: 'id' })
  const worker = new Worker(first.c)
  first.publish('t', 'old', 0, { '##id': 'job' })
  first.run()
  first.publish('t', 'new', HOUR_MS, REPLACING)
  first.run()
  const broker = await first.reopen()
  assert.equal(new Worker(broker.c).fin(worker.takeLeased()[0]!), 'done')
})

function embedded(attempts: number): MemoryBroker {
  return withSettings({ max_attempts: attempts }, { hasLocalHolders: true })
}

describe('holders that run in the process of the broker', () => {
  for (const runMs of [0, 2_500]) {
    test(`a job that kills it after ${runMs} ms becomes a dead letter, and no other does`, () => {
      let broker = embedded(2)
      broker.channel('t', 'c')
      broker.pub('poison', 'innocent')
      let crashes = 0
      for (let isRunning = true; isRunning;) {
        const worker = new Worker(broker.c, holderOf(crashes))
        broker.run()
        let leased = worker.takeLeased()
        for (
          ;
          leased.length === 1 && leased[0]!.body === 'innocent';
          leased = worker.takeLeased()
        ) {
          worker.fin(leased[0]!)
          broker.run()
        }
        isRunning = leased.length > 0
        if (!isRunning) continue
        broker.pass(runMs)
        broker = broker.afterKill()
        assert.ok(++crashes <= 6, 'five crashes count, and the first may precede any checkpoint')
      }
      assert.deepEqual(deadLetters(broker), ['poison'])
    })
  }

  test('a job that may have finished just before a crash runs again and is not dead-lettered', () => {
    const first = embedded(1)
    const worker = new Worker(first.c)
    first.pub('a')
    first.pass(CHECKPOINT_MS)
    worker.fin(worker.takeLeased()[0]!)
    const broker = first.afterKill()
    const next = new Worker(broker.c, holderOf(2))
    broker.run()
    assert.deepEqual(next.takeRuns(), ['a#1'])
  })

  test('a clean stop costs no attempt and no time', async () => {
    const first = embedded(3)
    const worker = new Worker(first.c)
    first.pub('a')
    assert.equal(worker.inFlight, 1)
    const broker = await first.reopen()
    const next = new Worker(broker.c, holderOf(2))
    broker.run()
    assert.deepEqual(next.takeRuns(), ['a#1'])
  })
})

function isKept(leases: SavedLeases): void {
  const position = { cursor: 5, absorbed: 5, isPaused: false, epoch: 1, leases }
  const encoder = new FrameEncoder(position, [[7, 9]])
  encoder.add(4, 0, 1, true)
  const compact = decodeCheckpoint(Buffer.concat(doAll(encoder.finish([[1, 3]]))))!
  assert.deepEqual([compact.leases, compact.dropped, compact.held], [leases, [7, 8], [[1, 3]]])
  assert.deepEqual(decodeCheckpoint(Buffer.concat(encodeCheckpoint(compact))), compact)
}

test('both formats of a checkpoint keep any leases beside their other contents', async () => {
  const number = fc.integer({ min: 0, max: 2 ** 48 - 1 })
  const options = { noNullPrototype: true }
  const run = fc.record(
    { token: number, from: number, count: number, attempts: number, deliveredMs: number },
    options,
  )
  const holder = fc.record(
    {
      id: fc
        .uint8Array({ minLength: 8, maxLength: 8 })
        .map((bytes) => Buffer.from(bytes).toString('hex')),
      connection: number,
      graceMs: fc.constantFrom(0, GRACE_MS, Infinity),
      periodMs: number,
      hasLeft: fc.boolean(),
      runs: fc.array(run, { minLength: 1, maxLength: 3 }),
    },
    options,
  )
  const anyLeases = fc.record(
    { logEnd: number, isExact: fc.boolean(), holders: fc.array(holder) },
    options,
  )
  await fc.assert(fc.property(anyLeases, isKept), { seed: SEED })
})
