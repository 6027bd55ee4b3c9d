// The headers `##reuse` and `##after`, and promoting a message.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'

import { resolvePublishId } from '../../src/peek/publish-id.ts'
import { promoteMessage } from '../../src/topic/promoting.ts'
import { holderOf, type Leased, PERIOD_MS, Worker } from '../channel/leases/worker.ts'
import { deadLetters, withSettings } from '../support/memory-broker.ts'
import { add, AFTER, cancel, find, promote, replace, REUSE, TRACKED } from './jobs.ts'

const HOUR_MS = 3_600_000
const KEYED = [{}, { order_by: 'key' }, { fair_by: 'key' }]

const excused = (excuse: 'interrupted' | 'unhandled') =>
  ({ isRejected: false, error: undefined, excuse }) as const

/** A broker whose worker runs the job `a`, with the body `old`. */
function running(settings = {}, headers = {}) {
  const broker = withSettings({ ...TRACKED, dedupe_for: '1h', max_run_time: '1d', ...settings })
  const worker = new Worker(broker.c)
  add(broker, 'a', 'old', 0, headers)
  broker.run()
  return { broker, worker, run: worker.takeLeased()[0]! }
}

describe('##reuse', () => {
  test('frees an id when its message is finished or dead, also after a restart', async () => {
    for (const end of ['fin', 'req'] as const) {
      const { broker: first, worker, run } = running({ max_attempts: 1 })
      assert.equal(add(first, 'a', 'early', 0, REUSE), false)
      worker[end](run)
      first.run()
      const broker = await first.reopen()
      const once = { ...REUSE, '##once': 'token' }
      const stored = [{}, { '##reuse': false }, once, REUSE].map((one) =>
        add(broker, 'a', 'new', 0, one),
      )
      assert.deepEqual(stored, [false, false, true, false])
      const consumer = broker.consume()
      broker.run()
      consumer.finishAll()
      assert.equal(add(broker, 'a', 'new', 0, once), false, 'a retry of the publish')
    }
  })
})

describe('a replacement of a running job', () => {
  test('delivers only the latest replacement, as soon as the run has ended', () => {
    for (const keys of KEYED) {
      const { broker, worker, run } = running(keys)
      assert.equal(replace(broker, 'a', 'first'), 'replaced')
      assert.equal(replace(broker, 'a', 'second', 0, AFTER), 'replaced')
      broker.pass(1_000)
      assert.equal(replace(broker, 'a', 'third'), 'replaced')
      broker.pass(12_345)
      assert.deepEqual(worker.takeRuns(), [])
      worker.fin(run)
      broker.pass(1)
      assert.deepEqual(worker.takeRuns(), ['third#1'])
    }
  })

  test('waits for the run and ends its retries also if it is published as a header', () => {
    const { broker, worker, run } = running()
    add(broker, 'a', 'new', 0, { '##replace': 'token' })
    broker.pass(1_000)
    assert.deepEqual(worker.takeRuns(), [])
    worker.req(run)
    broker.pass(1_000)
    assert.deepEqual(worker.takeRuns(), ['new#1'])
  })

  test('keeps its place if it is published under the key of the run', () => {
    const { broker, worker, run } = running({ order_by: 'key' }, { '##key': 'k' })
    add(broker, 'a', 'new', 0, { '##replace': 'token', '##key': 'k' })
    add(broker, 'b', 'later', 0, { '##key': 'k' })
    broker.pass(1_000)
    worker.fin(run)
    broker.pass(1)
    assert.deepEqual(worker.takeRuns(), ['new#1'])
  })

  test('gives a run that fails no further attempt, but its dead letter', () => {
    for (const attempts of [1, 5]) {
      const { broker, worker, run } = running({ max_attempts: attempts })
      replace(broker, 'a', 'new', 0, AFTER)
      broker.pass(10)
      worker.req(run)
      broker.pass(10_000)
      assert.deepEqual(worker.takeRuns(), ['new#1'])
      assert.deepEqual(deadLetters(broker), ['old'])
    }
  })

  test('leaves a dead letter however the run ends unfinished, unless it never started', () => {
    const endings: [string, (worker: Worker, run: Leased) => unknown, string[]][] = [
      ['postponed', (worker, run) => worker.req(run, 'postponed', 1_000), ['old']],
      ['interrupted', (worker, run) => worker.req(run, excused('interrupted')), ['old']],
      ['disconnected', (worker) => worker.close(), ['old']],
      ['silent', () => {}, ['old']],
      ['finished', (worker, run) => worker.fin(run), []],
      ['unread', (worker, run) => worker.req(run, 'unread'), []],
      ['unhandled', (worker, run) => worker.req(run, excused('unhandled')), []],
    ]
    for (const settings of [...KEYED, { max_attempts: 5 }]) {
      for (const [name, end, dead] of endings) {
        const { broker, worker, run } = running(settings)
        replace(broker, 'a', 'new', HOUR_MS, AFTER)
        broker.pass(10)
        end(worker, run)
        broker.pass(10 * PERIOD_MS)
        const next = new Worker(broker.c, holderOf(2))
        const found = [deadLetters(broker), worker.takeRuns(), find(broker, 'a')]
        assert.deepEqual(found, [dead, [], 'new'], name)
        worker.setReady(0)
        broker.pass(HOUR_MS - 10 * PERIOD_MS + 1_000)
        assert.deepEqual(next.takeRuns(), ['new#1'], name)
      }
    }
  })

  test('leaves one dead letter if the run does not outlast a restart or a kill', async () => {
    for (const keys of KEYED) {
      for (const holder of ['remote', 'local', 'plain'] as const) {
        for (const restart of ['stop', 'kill', 'kill after a failure'] as const) {
          const settings = { ...TRACKED, max_attempts: 5, ...keys }
          const options = { hasLocalHolders: holder === 'local', ackAfter: 'fsync' } as const
          const first = withSettings(settings, options)
          const consumer = holder === 'plain' ? first.consume() : new Worker(first.c)
          add(first, 'a', 'old')
          // Only a lease is saved together with the replacement.
          first.pass(holder === 'plain' ? 2_000 : 1)
          replace(first, 'a', 'new', HOUR_MS, AFTER)
          first.pass(5)
          if (restart === 'kill after a failure') {
            if (consumer instanceof Worker) consumer.req(consumer.takeLeased()[0]!)
            else consumer.requeue(consumer.take()[0]!, 0)
            first.pass(5)
          }
          const broker = restart === 'stop' ? await first.reopen() : first.afterKill()
          const worker = new Worker(broker.c, holderOf(2))
          broker.pass(10 * PERIOD_MS)
          assert.deepEqual(
            [deadLetters(broker), worker.takeRuns(), find(broker, 'a'), broker.c.stats().depth],
            [['old'], [], 'new', 0],
            JSON.stringify([keys, holder, restart]),
          )
        }
      }
    }
  })

  test('keeps the delay of the replacement', () => {
    const { broker, worker, run } = running()
    replace(broker, 'a', 'new', 30_000, AFTER)
    broker.run()
    worker.fin(run)
    broker.pass(29_000)
    assert.deepEqual(worker.takeRuns(), [])
    broker.pass(1_100)
    assert.deepEqual(worker.takeRuns(), ['new#1'])
  })

  test('knows after a restart whether the delay of the replacement is over', async () => {
    for (const [delayMs, isPromoted, expected] of [
      [0, false, ['new#1']],
      [HOUR_MS, true, ['new#1']],
      [HOUR_MS, false, []],
      [9_000, false, []],
    ] as const) {
      const { broker: first, run } = running()
      replace(first, 'a', 'new', delayMs, AFTER)
      if (isPromoted) await promote(first, 'a')
      first.pass(6_000)
      const broker = await first.reopen()
      const worker = new Worker(broker.c, holderOf(1, 2))
      assert.deepEqual(worker.renew(run), ['done'])
      worker.req(run)
      broker.pass(1)
      assert.deepEqual(worker.takeRuns(), expected, `a delay of ${delayMs} ms`)
    }
  })

  test('gives the id back to the run if the replacement is cancelled', async () => {
    const { broker } = running()
    replace(broker, 'a', 'new', 0, AFTER)
    assert.ok(await cancel(broker, 'a'))
    assert.deepEqual([find(broker, 'a'), add(broker, 'a', 'x', 0, REUSE)], ['old', false])
  })

  test('leaves a dead letter if the run does not finish and the replacement is cancelled', async () => {
    for (const settings of [{}, { max_attempts: 5 }, { max_attempts: 5, order_by: 'key' }]) {
      for (const end of ['fin', 'req', 'silence'] as const) {
        for (const isReplacedAgain of [false, true]) {
          const { broker, worker, run } = running(settings)
          replace(broker, 'a', 'new', 0, AFTER)
          assert.ok(await cancel(broker, 'a'))
          if (isReplacedAgain) replace(broker, 'a', 'again', HOUR_MS, AFTER)
          broker.run()
          if (end !== 'silence') worker[end](run)
          broker.pass(10 * PERIOD_MS)
          const expected = end === 'fin' ? 0 : 1
          const found = [deadLetters(broker).length, worker.takeRuns()]
          assert.deepEqual(found, [expected, []], JSON.stringify([settings, end, isReplacedAgain]))
        }
      }
    }
  })

  test('waits for a lease through a restart or a kill, however long nsqd is down', async () => {
    for (const keys of KEYED) {
      for (const restart of ['brief', 'long', 'kill'] as const) {
        const { broker: first, run } = running(keys)
        first.pass(2_000)
        replace(first, 'a', 'second', 0, AFTER)
        replace(first, 'a', 'third')
        first.pass(5)
        const broker =
          restart === 'kill'
            ? first.afterKill()
            : await first.reopen(restart === 'long' ? HOUR_MS : 0)
        const worker = new Worker(broker.c, holderOf(1, 2))
        assert.deepEqual(worker.renew(run), ['done'], restart)
        broker.pass(PERIOD_MS / 2)
        assert.deepEqual(worker.takeRuns(), [], restart)
        worker.req(run)
        broker.pass(1)
        assert.deepEqual(worker.takeRuns(), ['third#1'], restart)
        assert.equal(broker.c.stats().depth, 0)
      }
    }
  })

  test('waits in each channel for its own run', () => {
    const broker = withSettings(TRACKED)
    const [slow, fast] = [broker.consume('slow'), broker.consume('fast')]
    add(broker, 'a', 'first')
    broker.run()
    const [run] = slow.take()
    for (const body of ['second', 'third']) {
      replace(broker, 'a', body, 0, AFTER)
      broker.run()
      fast.finish(fast.take()[0]!)
      broker.pass(10)
    }
    assert.deepEqual([slow.takeBodies(), fast.takeBodies()], [[], ['third']])
    slow.finish(run!)
    broker.pass(1)
    assert.deepEqual(slow.takeBodies(), ['third'])
  })
})

describe('promoting', () => {
  test('ends a delay or a backoff, which a kill does not bring back', async () => {
    for (const keys of KEYED) {
      const first = withSettings({ ...TRACKED, ...keys, retry: '1h..1h' })
      first.channel('t', 'c')
      add(first, 'a', 'late', HOUR_MS, { '##key': 'k' })
      add(first, 'b', 'later', HOUR_MS, { '##key': 'k' })
      assert.deepEqual(await promote(first, 'a'), ['c'])
      assert.deepEqual(await promote(first, 'a'), [])
      const broker = first.afterKill()
      const worker = new Worker(broker.c)
      broker.pass(1)
      worker.req(worker.takeLeased()[0]!)
      assert.deepEqual(await promote(broker, 'a'), ['c'])
      assert.deepEqual(worker.takeRuns(), ['late#2'])
    }
  })

  test('makes the message waiting at once, without a timer', () => {
    for (const keys of KEYED) {
      const broker = withSettings({ ...TRACKED, ...keys })
      const channel = broker.channel('t', 'c')
      add(broker, 'a', 'late', HOUR_MS, { '##key': 'k' })
      broker.run()
      const [id] = resolvePublishId(broker.t, 'a')
      void promoteMessage(broker.t, id!)
      const { depth, deferredCount } = channel.stats()
      assert.deepEqual([depth, deferredCount], [1, 0])
    }
  })

  test('says that a paused topic withholds the message', async () => {
    const broker = withSettings(TRACKED)
    broker.channel('t', 'c')
    broker.t.setPaused(true)
    add(broker, 'a', 'late', HOUR_MS)
    assert.equal(await promote(broker, 'a'), 'withheld')
  })
})
