// The header ##max_run_time. The model checks its leases on every path of delivery.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type MemoryBroker, withSettings } from '../../support/memory-broker.ts'
import { holderOf, type Leased, Worker } from './worker.ts'

const MINUTE_MS = 60_000

function add(broker: MemoryBroker, body: string, limit: unknown): void {
  broker.publish('t', body, 0, { '##max_run_time': limit })
  broker.run()
}

/** Renews the leases twice a minute. Returns, by body, after how many minutes each has ended. */
function minutesOf(broker: MemoryBroker, worker: Worker, leases: readonly Leased[]): object {
  const ends: Record<string, number> = {}
  let left = leases
  for (let minutes = 0; left.length > 0; minutes += 0.5) {
    const outcomes = worker.renew(...left)
    for (const [i, { body }] of left.entries()) if (outcomes[i] === 'lost') ends[body] = minutes
    left = left.filter(({ body }) => !(body in ends))
    broker.pass(MINUTE_MS / 2 + 10)
  }
  return ends
}

test('--max-msg-timeout is the ceiling only if it is set', () => {
  const ends = [undefined, 15 * MINUTE_MS].map((maxMsgTimeoutMs) => {
    const broker = withSettings({ max_attempts: 1 }, { maxMsgTimeoutMs })
    const worker = new Worker(broker.c)
    add(broker, 'own', '20m')
    broker.pub('plain')
    return minutesOf(broker, worker, worker.takeLeased())
  })
  assert.deepEqual(ends, [
    { own: 20, plain: 15 },
    { own: 15, plain: 15 },
  ])
})

test('it limits TOUCH too, for a client that gets no headers, but leaves it a first timeout', () => {
  const minutes = ['1s', '3m', '20m'].map((limit) => {
    const broker = withSettings({ max_run_time: '10m' })
    const consumer = broker.consume('c', { msgTimeoutMs: 2 * MINUTE_MS })
    add(broker, 'job', limit)
    return [1, 2].map((attempt) => {
      let count = 0
      for (; consumer.deliveries.length === attempt && count < 100; count++) {
        consumer.touch(consumer.newest)
        broker.advance(MINUTE_MS + 100)
      }
      return count
    })
  })
  assert.deepEqual(minutes, [
    [2, 2],
    [3, 3],
    [20, 20],
  ])
})

test("an invalid value leaves the channel's limit, and is logged", () => {
  const broker = withSettings({ max_attempts: 1, max_run_time: '2m' })
  const worker = new Worker(broker.c)
  const values = ['300000', 300_000, '999ms', '8d', '0', '-5m', '', null, ['5m']]
  for (const [i, value] of values.entries()) add(broker, `${i}`, value)
  assert.deepEqual(broker.notes.length, 1)
  assert.match(broker.notes[0]!, /##max_run_time, which must be a duration from 1s to 7d/)
  const ends = minutesOf(broker, worker, worker.takeLeased())
  assert.deepEqual(Object.values(ends), Array<number>(values.length).fill(2))
})

test('a long job keeps its limit while many others come and go', () => {
  const broker = withSettings({ max_attempts: 1, max_run_time: '2m' })
  const worker = new Worker(broker.c)
  add(broker, 'long', '5m')
  const long = worker.takeLeased()
  for (let i = 0; i < 300; i++) {
    add(broker, 'short', '1s')
    assert.equal(worker.fin(worker.takeLeased()[0]!), 'done')
  }
  assert.deepEqual(minutesOf(broker, worker, long), { long: 5 })
})

test('a restored lease is not ended while its message cannot be read', async (t) => {
  const first = withSettings({ max_attempts: 1, max_run_time: '2m' })
  const before = new Worker(first.c)
  add(first, 'own', '5m')
  first.pub('plain')
  const leases = before.takeLeased()
  const broker = await first.reopen()
  const worker = new Worker(broker.c, holderOf(1, 2))
  const read = t.mock.method(broker.files, 'read', () => {
    throw Object.assign(new Error('EIO'), { code: 'EIO' })
  })
  for (let i = 0; i < 6; i++) {
    assert.deepEqual(worker.renew(...leases), ['done', 'done'])
    broker.pass(MINUTE_MS / 2 + 10)
  }
  assert.ok(read.mock.callCount() > 0)
  read.mock.restore()
  assert.deepEqual(minutesOf(broker, worker, leases), { own: 2, plain: 0.5 })
})
