// How queues borrow producers, with producers that connect to nothing.

import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { ServerError } from '@tsq/client'

import {
  type AnyProducer,
  ProducerLoan,
  SharedProducers,
} from '../src/connection/shared-producers.ts'

class FakeProducer extends EventEmitter {
  isClosed = false

  async close(): Promise<void> {
    this.isClosed = true
  }
}

function setUp(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const producers: FakeProducer[] = []
  const shared = new SharedProducers({
    open: () => producers[producers.push(new FakeProducer()) - 1] as unknown as AnyProducer,
    onFailure: () => {},
  })
  const join = () => {
    const events: string[] = []
    /** For each publish that has started, the number of its producer. */
    const used: number[] = []
    const ends: (() => void)[] = []
    const loan = new ProducerLoan(shared, {
      onConnect: (isAgain) => isAgain && events.push('reconnected'),
      onUndeclared: () => events.push('undeclared'),
      onError: ({ message }) => events.push(message),
      closedError: () => new Error('closed'),
    })
    const publish = (onStart?: () => void): Promise<void> =>
      loan.use((producer) => {
        onStart?.()
        used.push(producers.indexOf(producer as unknown as FakeProducer))
        return new Promise((resolve) => ends.push(resolve))
      })
    const finish = async (): Promise<void> => {
      for (const end of ends.splice(0)) end()
      await nextTurn()
    }
    return { loan, events, used, publish, finish }
  }
  const busy = (count: number) =>
    Array.from({ length: count }, () => {
      const queue = join()
      void queue.publish()
      return queue
    })
  const advance = async (ms: number): Promise<void> => {
    t.mock.timers.tick(ms)
    await nextTurn()
  }
  const open = (): number => producers.filter(({ isClosed }) => !isClosed).length
  return { producers, join, busy, advance, open }
}

test('queues that publish in turn use one producer, and those that overlap never share one', async (t) => {
  const { join } = setUp(t)
  const [mail, billing] = [join(), join()]
  void mail.publish()
  await mail.finish()
  void billing.publish()
  void mail.publish()
  void billing.publish()
  assert.deepEqual(mail.used, [0, 1])
  assert.deepEqual(billing.used, [0, 0])
})

test('a queue that has waited for a producer keeps the order of its publishes', async (t) => {
  const { join, busy, open } = setUp(t)
  const [first] = busy(8)
  const late = join()
  const order: number[] = []
  void late.publish(() => {
    order.push(1)
    void late.publish(() => order.push(3))
  })
  void late.publish(() => order.push(2))
  assert.deepEqual(order, [])
  await first!.finish()
  assert.deepEqual([order, late.used, open()], [[1, 2, 3], [0, 0, 0], 8])
})

test('producers stay few while nsqd is busy, grow while it is stuck, and are closed when idle', async (t) => {
  const { busy, advance, open } = setUp(t)
  const queues = busy(200)
  for (let ms = 0; ms < 980; ms += 20) await advance(20)
  assert.equal(open(), 64)
  for (let ms = 0; ms < 1_020; ms += 20) await advance(20)
  assert.equal(queues.at(-1)!.used.length, 1)
  await Promise.all(queues.map((queue) => queue.finish()))
  await advance(5_000)
  await advance(5_000)
  assert.equal(open(), 1)
})

test('refused queues do not count towards the limit on producers', async (t) => {
  const { producers, busy, advance } = setUp(t)
  const queues = busy(200)
  for (let ms = 0; ms < 140; ms += 20) {
    for (const one of producers) one.emit('disconnect', 'a:4150', new ServerError('E_UNDECLARED'))
    await advance(20)
  }
  assert.equal(queues.at(-1)!.used.length, 1)
})

test('only the refused queue learns of a refusal, and every queue of a restart', async (t) => {
  const { producers, join } = setUp(t)
  const [mail, billing] = [join(), join()]
  const first = producers[0]!
  first.emit('connect', 'a:4150')
  void mail.publish()
  const refusal = new ServerError('E_UNDECLARED topic mail lacks track_ids')
  first.emit('error', refusal)
  first.emit('disconnect', 'a:4150', refusal)
  await mail.finish()
  void billing.publish()
  assert.deepEqual(billing.used, [1], 'the first producer is still reconnecting')
  first.emit('connect', 'a:4150')
  assert.deepEqual([mail.events.splice(0), billing.events], [['undeclared', 'reconnected'], []])

  first.emit('disconnect', 'a:4150', refusal)
  first.emit('error', new Error('connection refused'))
  first.emit('connect', 'a:4150')
  for (const { events } of [mail, billing])
    assert.deepEqual(events, ['connection refused', 'reconnected'])
})

test('a queue closes only the producer that it still has, and the last queue closes all', async (t) => {
  const { producers, join, open } = setUp(t)
  const [idle, stuck, last] = [join(), join(), join()]
  await idle.loan.close()
  await assert.rejects(idle.publish(), /closed/)
  assert.equal(producers[0]!.isClosed, false)
  void stuck.publish()
  await stuck.loan.close()
  assert.deepEqual([producers[0]!.isClosed, open()], [true, 1])
  void last.publish()
  assert.deepEqual(last.used, [1])
  await last.loan.close()
  assert.equal(open(), 0)
})
