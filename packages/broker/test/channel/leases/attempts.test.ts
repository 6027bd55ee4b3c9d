import assert from 'node:assert/strict'
import { describe, test } from 'node:test'

import { locateMessage } from '../../../src/peek/locate.ts'
import { C, recordsIn } from '../../finished/reading.ts'
import { deadLetters, type MemoryBroker, withSettings } from '../../support/memory-broker.ts'
import { GRACE_MS, holderOf, Worker } from './worker.ts'

const HOUR_MS = 3_600_000
const INTERRUPTED = { isRejected: false, error: undefined, excuse: 'interrupted' } as const
const UNHANDLED = { isRejected: false, error: 'no handler', excuse: 'unhandled' } as const

let holders = 0

function connect(broker: MemoryBroker): Worker {
  const worker = new Worker(broker.c, { ...holderOf(++holders), separatesSuspects: true })
  broker.pass(10)
  return worker
}

/** A worker starts all that it gets, and dies. Returns how many jobs it had. */
function crash(broker: MemoryBroker, { isClosing = false, starts = true } = {}): number {
  const worker = Object.assign(connect(broker), { isClosing })
  const leased = worker.takeLeased()
  if (starts) worker.renew(...leased)
  worker.leave()
  broker.pass(GRACE_MS + 100)
  return leased.length
}

/** How often `run` finds a job, up to 50. */
function countRuns(run: () => number): number {
  let runs = 0
  while (runs < 50 && run() > 0) runs++
  return runs
}

function withJobs(settings: object, ...bodies: string[]): MemoryBroker {
  const broker = withSettings(settings)
  broker.channel('t', 'c')
  broker.mpub(bodies)
  return broker
}

describe('interrupted runs', () => {
  for (const [name, attempts, bodies, how, runs] of [
    ['a job that crashes its workers dies', 1, ['a'], {}, 5],
    ['with more attempts it dies', 8, ['a'], {}, 8],
    ['jobs that only crash together die', 1, ['a', 'b'], {}, 20],
    ['a job whose workers are killed while they close dies', 1, ['a'], { isClosing: true }, 20],
  ] as const) {
    test(`${name} after ${runs} runs`, () => {
      const broker = withJobs({ max_attempts: attempts }, ...bodies)
      assert.equal(
        countRuns(() => crash(broker, how)),
        runs,
      )
      assert.deepEqual(deadLetters(broker), bodies)
    })
  }

  test('they are reported, also after a failed attempt, and a suspect is logged', (t) => {
    const broker = withJobs({ max_attempts: 3, keep_finished: '1h' }, 'a')
    const warn = t.mock.method(broker.logger, 'warn')
    const id = broker.t.intake.idOf(1)
    for (const count of [1, 2, 3]) {
      crash(broker)
      assert.equal(locateMessage(broker.t, id, 0)!.channels.get(C)!.interruptions, count)
      assert.equal(warn.mock.callCount(), count < 2 ? 0 : 1)
    }
    assert.match(
      warn.mock.calls[0]!.arguments[0],
      new RegExp(`job ${id} has lost its worker twice`),
    )
    const worker = connect(broker)
    worker.req(worker.takeLeased()[0]!)
    broker.pass(10)
    worker.fin(worker.takeLeased()[0]!)
    const { headers } = recordsIn(broker)[0]!
    assert.deepEqual(
      [headers['##finished_attempts'], headers['##finished_interruptions']],
      ['2', '3'],
    )
  })

  test('a job that every worker gives back dies after 20 runs', () => {
    const broker = withJobs({ max_attempts: 1 }, 'a')
    const worker = connect(broker)
    const giveBack = (): number => {
      broker.run()
      return worker.takeLeased().map((leased) => worker.req(leased, INTERRUPTED)).length
    }
    assert.deepEqual([countRuns(giveBack), deadLetters(broker)], [20, ['a']])
  })

  test('a job that no worker starts never dies', () => {
    const broker = withJobs({ max_attempts: 1 }, 'a')
    assert.equal(
      countRuns(() => crash(broker, { starts: false })),
      50,
    )
    assert.deepEqual(connect(broker).takeRuns(), ['a#1'])
  })

  test('shared crashes count once the other job has finished, also after a restart', async () => {
    const first = withJobs({ max_attempts: 1 }, 'innocent', 'poison')
    for (let i = 0; i < 6; i++) crash(first)
    const broker = await first.reopen()
    const worker = connect(broker)
    const [innocent, poison] = worker.takeLeased()
    worker.fin(innocent!)
    worker.renew(poison!)
    worker.leave()
    broker.pass(GRACE_MS + 100)
    assert.deepEqual(deadLetters(broker), ['poison'])
  })

  test('a suspect that one worker returns goes to the other', () => {
    const broker = withJobs({ max_attempts: 1 }, 'suspect')
    for (let i = 0; i < 2; i++) crash(broker)
    const workers = [connect(broker), connect(broker)]
    for (const worker of [...workers, ...workers]) {
      const [leased] = worker.takeLeased()
      assert.equal(leased?.body, 'suspect')
      worker.req(leased, 'postponed', 100)
      broker.pass(200)
    }
  })

  test('other jobs run beside a suspect', () => {
    const broker = withJobs({ max_attempts: 1 }, 'suspect')
    for (let i = 0; i < 2; i++) crash(broker)
    const worker = connect(broker)
    broker.pub('other')
    assert.deepEqual(worker.takeRuns(), ['suspect#1', 'other#1'])
  })
})

describe('a job without a handler', () => {
  test('is passed on for a day, and then dies', () => {
    const broker = withJobs({ max_attempts: 1 }, 'a')
    const worker = connect(broker)
    for (let hour = 0; hour <= 24; hour++) {
      const [leased] = worker.takeLeased()
      assert.equal(leased?.attempts, 1, `after ${hour} h`)
      worker.setReady(0)
      worker.req(leased, UNHANDLED)
      broker.advance(HOUR_MS)
      worker.setReady(1)
      broker.run()
    }
    assert.deepEqual(deadLetters(broker), ['a'])
  })

  for (const [afterMs, letters] of [
    [24 * HOUR_MS - 1, []],
    [24 * HOUR_MS, ['a']],
  ] as const) {
    test(`has ${letters.length} dead letters if it is passed on again after ${afterMs} ms`, () => {
      const broker = withJobs({ max_attempts: 1 }, 'a')
      const worker = connect(broker)
      worker.setReady(0)
      worker.req(worker.takeLeased()[0]!, UNHANDLED)
      broker.advance(afterMs)
      worker.setReady(1)
      broker.run()
      worker.req(worker.takeLeased()[0]!, UNHANDLED)
      broker.pass(10)
      assert.deepEqual(deadLetters(broker), letters)
    })
  }

  test('is logged for status as a warning and then as an error, until it has run', (t) => {
    const broker = withJobs({}, 'a')
    const warnings = t.mock.method(broker.t.own.logger, 'warn').mock
    const errors = t.mock.method(broker.t.own.logger, 'error', () => {}).mock
    const worker = connect(broker)
    for (let ms = 0; ms < 400_000; ms += 30_000) {
      assert.equal(errors.callCount(), ms > 300_000 ? 1 : 0)
      worker.req(worker.takeLeased()[0]!, UNHANDLED)
      broker.pass(30_000)
    }
    const notes = warnings.calls.map((call) => call.arguments[1]!)
    assert.deepEqual(
      notes.map(({ lasts }) => lasts!()),
      [true],
    )
    worker.fin(worker.takeLeased()[0]!)
    assert.equal(notes[0]!.lasts!(), false)
  })

  test('does not use up the rate', () => {
    const broker = withJobs({ rate: '1/h' }, 'a', 'b', 'c')
    const worker = connect(broker)
    worker.req(worker.takeLeased()[0]!, UNHANDLED)
    broker.pass(5_000)
    assert.deepEqual(worker.takeRuns(), ['b#1'])
  })
})

test('a record names the worker that finishes a lease from before a restart', async () => {
  const first = withJobs({ keep_finished: '1h' }, 'a')
  const worker = new Worker(first.c, holderOf(1), { name: 'web-1' })
  first.pass(10)
  const broker = await first.reopen()
  new Worker(broker.c, holderOf(1, 2), { name: 'web-1' }).fin(worker.takeLeased()[0]!)
  assert.equal(recordsIn(broker)[0]!.headers['##finished_by'], 'web-1')
})

test('a job has its error as soon as it is dead, before its dead letter is stored', () => {
  const broker = withJobs({ max_attempts: 1 }, 'a')
  const worker = connect(broker)
  const report = { isRejected: false, error: 'declined' }
  worker.req(worker.takeLeased()[0]!, report)
  assert.deepEqual(locateMessage(broker.t, broker.t.intake.idOf(1), 0)!.channels.get(C), {
    state: 'dead',
    attempts: 1,
    error: 'declined',
  })
})
