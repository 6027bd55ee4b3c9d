import assert from 'node:assert/strict'
import { describe, mock, test } from 'node:test'

import { type ChannelName, formatToken } from '@tsq/protocol'

import { MemoryBroker, withSettings } from '../../support/memory-broker.ts'
import { GRACE_MS, holderOf, type Leased, PERIOD_MS, Worker } from './worker.ts'

/** A timer may fire this much late. */
const LATE_MS = 20

function leasing(settings: object, ...bodies: string[]): [MemoryBroker, Worker, ...Leased[]] {
  const broker = withSettings(settings)
  const worker = new Worker(broker.c)
  broker.mpub(bodies)
  return [broker, worker, ...worker.takeLeased()]
}

/** The reason and the error of each dead letter. */
function causes(broker: MemoryBroker): string[] {
  const consumer = broker.subscribe('t.c.dead', 'kept', { takesHeaders: true })
  broker.run()
  return consumer.take().map(({ headers }) => {
    const all = JSON.parse(headers!) as Record<string, string>
    return `${all['##dead_why']}: ${all['##dead_error'] ?? ''}`
  })
}

describe('tokens', () => {
  test('a message that is postponed comes again with another token, and the first is void', () => {
    const [broker, worker, first] = leasing({}, 'a')
    assert.equal(worker.req(first!, 'postponed'), 'done')
    broker.run()
    const [second] = worker.takeLeased()
    assert.equal(second!.attempts, 1)
    assert.deepEqual(
      [worker.fin(first!), worker.req(first!), ...worker.renew(first!)],
      ['lost', 'lost', 'lost'],
    )
    assert.deepEqual([worker.fin(second!), worker.fin(second!)], ['done', 'lost'])
  })

  test('messages that are finished share one token', () => {
    const [broker, worker, first] = leasing({}, 'a')
    worker.fin(first!)
    broker.pub('b')
    assert.equal(worker.takeLeased()[0]!.lease.slice(16), first!.lease.slice(16))
  })

  test('an empty, a replay and a deletion void them', () => {
    const moves: ((broker: MemoryBroker) => void)[] = [
      (broker) => broker.t.emptyChannel(broker.c),
      (broker) => broker.c.own.admin.seek(1),
      (broker) => broker.c.own.admin.copy(broker.c.own),
      (broker) => broker.t.deleteChannel('c' as ChannelName),
    ]
    for (const move of moves) {
      const [broker, , running] = leasing({}, 'a')
      move(broker)
      const other = new Worker(broker.c, holderOf(2))
      broker.run()
      assert.deepEqual([...other.renew(running!), other.fin(running!)], ['lost', 'lost'])
    }
  })

  test('one is valid only in its channel, and a plain response does not end its lease', () => {
    const broker = new MemoryBroker()
    const [worker, other] = [new Worker(broker.c), new Worker(broker.channel('t', 'd'))]
    const plain = broker.consume('c', { readyCount: 0 })
    broker.pub('a')
    const [leased] = worker.takeLeased()
    assert.equal(other.fin(leased!), 'lost')
    assert.equal(plain.finish({ id: leased!.lease.slice(0, 16) }), 'not owned')
    assert.equal(worker.fin(leased!), 'done')
  })
})

describe('reconnecting', () => {
  test('listed leases go on and count towards RDY, and the others return without an attempt', () => {
    const [broker, worker, a] = leasing({}, 'a', 'b')
    worker.leave()
    broker.advance(GRACE_MS - 1)
    const next = new Worker(broker.c, holderOf(1, 2), { readyCount: 0 })
    assert.deepEqual(next.renew(a!), ['done'])
    next.setReady(2)
    broker.pub('c', 'd')
    assert.equal(next.inFlight, 2)
    broker.advance(PERIOD_MS - 1)
    assert.equal(next.fin(a!), 'done')
    next.setReady(3)
    broker.run()
    assert.deepEqual(next.takeRuns().toSorted(), ['b#1', 'c#1', 'd#1'])
  })

  test('a renewal does not end the leases that are on their way on the same connection', () => {
    const [, worker, a] = leasing({}, 'a')
    worker.renew()
    assert.equal(worker.fin(a!), 'done')
  })

  test('a half-open connection is closed, and its late renewal takes nothing back', () => {
    const [broker, worker, a] = leasing({}, 'a')
    const next = new Worker(broker.c, holderOf(1, 2))
    assert.equal(worker.isClosed, true)
    next.renew(a!)
    worker.renew(a!)
    assert.deepEqual([worker.inFlight, next.inFlight], [0, 1])
  })

  test("another holder's connection takes a lease over, and then ends it with its own grace", () => {
    const [broker, worker, a] = leasing({}, 'a')
    const other = new Worker(broker.c, holderOf(2), { readyCount: 0 })
    other.renew(a!)
    assert.deepEqual([worker.inFlight, other.inFlight], [0, 1])
    other.leave()
    broker.advance(GRACE_MS)
    assert.deepEqual(worker.takeRuns(), ['a#2'])
  })

  test('a lease does not gain a timer with each reconnect', () => {
    const [broker, first, a] = leasing({}, 'a')
    let worker = first
    for (let connection = 2; connection < 50; connection++) {
      worker.leave()
      worker = new Worker(broker.c, holderOf(1, connection))
      worker.renew(a!)
      broker.pass(1_000)
    }
    const reads = mock.method(broker.c.own.view().window, 'deadlineOf')
    broker.pass(GRACE_MS)
    reads.mock.resetCalls()
    worker.renew(a!)
    broker.pass(PERIOD_MS - 1)
    assert.ok(reads.mock.callCount() <= 4, `${reads.mock.callCount()} timers`)
    broker.pass(LATE_MS)
    assert.deepEqual(worker.takeRuns(), ['a#2'])
  })

  test('a lease keeps its key busy while nobody is connected', () => {
    for (const settings of [{ order_by: 'json:/k' }, { fair_by: 'json:/k', max_per_key: 1 }]) {
      const [broker, worker, first] = leasing(settings, '{"k":1,"n":1}', '{"k":1,"n":2}')
      worker.leave()
      const other = new Worker(broker.c, holderOf(2))
      broker.advance(GRACE_MS - 1)
      assert.deepEqual(other.takeRuns(), [])
      other.fin(first!)
      broker.run()
      assert.deepEqual(other.takeRuns(), ['{"k":1,"n":2}#1'])
    }
  })
})

describe('the end of a lease', () => {
  test("a killed worker's job returns after its grace or its backoff, whichever is longer", () => {
    for (const [retry, waitMs] of [
      ['1s..1s', GRACE_MS],
      ['15s..15s', 15_000],
    ] as const) {
      const [broker, worker] = leasing({ retry, retry_jitter: 0 }, 'a')
      worker.leave()
      const other = new Worker(broker.c, holderOf(2))
      broker.pass(waitMs - 1)
      assert.deepEqual(other.takeRuns(), [])
      broker.pass(LATE_MS)
      assert.deepEqual(other.takeRuns(), ['a#2'])
      assert.equal(broker.c.stats().abandonedCount, 1)
    }
  })

  test('a holder without a connection keeps its leases for their whole period', () => {
    const broker = new MemoryBroker()
    const poll = new Worker(broker.c, holderOf(1, 1, Infinity))
    broker.pub('a')
    poll.leave()
    broker.advance(PERIOD_MS - 1)
    assert.equal(broker.c.own.leases.renew(Buffer.from(poll.takeLeased()[0]!.lease), 0), 'done')
    broker.advance(PERIOD_MS - 1)
    assert.equal(broker.c.stats().leasedCount, 1)
    broker.advance(LATE_MS)
    assert.deepEqual([broker.c.stats().leasedCount, broker.c.stats().timeoutCount], [0, 1])
  })

  test('renewals end at max_run_time, and the dead letter says so', () => {
    const [broker, worker, a] = leasing({ max_attempts: 1, max_run_time: '100s' }, 'a')
    for (let ms = 0; ms < 100_000; ms += 10_000) {
      assert.deepEqual(worker.renew(a!), ['done'])
      broker.pass(10_000)
    }
    assert.deepEqual(worker.renew(a!), ['lost'])
    assert.deepEqual(causes(broker), ['timed out: the handler ran longer than max_run_time'])
  })

  test('a worker that is silent or disconnected at max_run_time uses no attempt', () => {
    for (const isConnected of [true, false]) {
      const [broker, worker, a] = leasing({ max_attempts: 1, max_run_time: '100s' }, 'a')
      const awayMs = isConnected ? 0.75 * PERIOD_MS : GRACE_MS / 2
      for (let i = 0; i < 10; i++) {
        broker.pass((100_000 - awayMs) / 10)
        assert.deepEqual(worker.renew(a!), ['done'])
      }
      if (isConnected) worker.setReady(0)
      else worker.leave()
      const other = new Worker(broker.c, holderOf(2))
      broker.pass(awayMs + LATE_MS)
      assert.deepEqual(other.takeRuns(), ['a#1'])
    }
  })

  test('the dead letter names a blocked event loop, also if heartbeats were missed first', () => {
    for (const isDropped of [false, true]) {
      const [broker, first] = leasing({ max_attempts: 1 }, 'a')
      for (let run = 1, worker = first; run <= 5; worker = new Worker(broker.c, holderOf(++run))) {
        broker.run()
        worker.setReady(0)
        worker.isSilent = isDropped
        if (isDropped) worker.leave()
        broker.pass(PERIOD_MS + LATE_MS)
      }
      assert.match(causes(broker).join(), /^timed out: .*its event loop was blocked/)
    }
  })

  test('a retried job whose worker was killed shares its next worker', () => {
    const [broker, worker, a] = leasing({ max_attempts: 5 }, 'long')
    worker.req(a!)
    broker.run()
    worker.leave()
    const next = new Worker(broker.c, holderOf(2))
    broker.pass(GRACE_MS + LATE_MS)
    broker.pub('short')
    assert.deepEqual(next.takeRuns(), ['long#2', 'short#1'])
  })

  test('a worker that does not keep suspects apart gets each of them alone', () => {
    const [broker, worker] = leasing({ max_attempts: 1 }, 'innocent', 'poison')
    worker.leave()
    const second = new Worker(broker.c, holderOf(3))
    broker.pass(GRACE_MS + LATE_MS)
    second.leave()
    const next = new Worker(broker.c, holderOf(2))
    broker.pass(GRACE_MS + LATE_MS)
    const [innocent, ...beside] = next.takeLeased()
    assert.deepEqual([innocent!.body, beside], ['innocent', []])
    next.fin(innocent!)
    broker.run()
    assert.deepEqual(next.takeRuns(), ['poison#1'])
  })
})

describe('handing over', () => {
  test('only plain messages are waited for', () => {
    const [broker] = leasing({ finish_on_shutdown: true }, 'a', 'b')
    assert.deepEqual([broker.t.own.gate.awaitedCount, broker.c.stats().leasedCount], [0, 2])
  })

  test('an unreachable broker applies nothing and lets nothing expire', () => {
    const [broker, worker, a] = leasing({}, 'a')
    broker.setReachable(false)
    const next = new Worker(broker.c, holderOf(1, 2))
    assert.deepEqual([next.fin(a!), next.req(a!), ...next.renew()], ['elsewhere', 'elsewhere'])
    broker.pass(3 * PERIOD_MS)
    assert.deepEqual([...worker.takeRuns(), ...next.takeRuns()], [])
    broker.setReachable(true)
    broker.pass(GRACE_MS - 1)
    assert.equal(next.fin(a!), 'done')
  })

  test("a plain subscriber's messages become leases, which it can still respond to", async () => {
    const broker = new MemoryBroker()
    const plain = broker.consume()
    broker.pub('a', 'b', 'c', 'd')
    const [a, b, c, d] = plain.take()
    const relay = holderOf(9, 1, 0)
    broker.c.own.leases.convert(plain, holderOf(8, 1, 0))
    const { token, sequences } = broker.c.own.leases.convert(plain, relay)
    assert.deepEqual([sequences, plain.inFlight], [[1, 2, 3, 4], 4])
    assert.deepEqual(
      [plain.finish(a!), plain.touch(b!), plain.finish(b!)],
      ['done', 'done', 'done'],
    )
    assert.deepEqual(
      broker.c.own.leases.leasedTo(plain),
      [3, 4].map((sequence) => ({ sequence, token })),
    )
    broker.t.own.disconnect()
    plain.leave()

    const successor = await broker.reopen()
    const next = successor.consume()
    successor.run()
    assert.equal(successor.c.own.leases.finish(Buffer.from(c!.id + formatToken(token)), 0), 'done')
    assert.deepEqual(next.take(), [])
    successor.c.own.leases.disconnect(relay)
    successor.run()
    assert.deepEqual(
      next.take().map(({ id, attempts }) => [id, attempts]),
      [[d!.id, 2]],
    )
  })

  test("another log's leases take the route, and a renewal is confirmed only after it", () => {
    const [, worker, own] = leasing({}, 'a')
    const foreign = 'f'.repeat(28)
    assert.equal(worker.fin({ lease: foreign }), 'elsewhere')
    const calls: unknown[] = []
    const record = (...args: unknown[]): void => void calls.push(args[0])
    const confirmations: (() => void)[] = []
    const renew = (leases: readonly string[], done: () => void): void => {
      record(leases)
      confirmations.push(done)
    }
    worker.route = { finish: record, requeue: record, reportProgress: record, renew, close: record }
    assert.deepEqual(
      [worker.fin({ lease: foreign }), worker.req({ lease: foreign })],
      ['done', 'done'],
    )
    worker.leases.renew(Buffer.from(own!.lease + foreign), () => record('confirmed'))
    assert.deepEqual(calls, [foreign, foreign, [foreign]])
    confirmations[0]!()
    assert.equal(calls.at(-1), 'confirmed')
  })
})
