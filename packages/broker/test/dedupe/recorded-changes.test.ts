// Promotions that rely on their records, and the tokens of calls.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'

import { ResolvedPosition } from '../../src/history/positions.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { callKeyOf } from '../../src/dedupe/call-keys.ts'
import { replacedRunOf } from '../../src/peek/publish-id.ts'
import { promoteMessage } from '../../src/topic/promoting.ts'
import { hasApplied, repeatOf } from '../../src/topic/repeats.ts'
import { recordsIn } from '../finished/reading.ts'
import { addPartition, otherNode } from '../support/partitions.ts'
import { bodiesOf, DATA_PATH, drain, ManualBroker } from '../support/manual-broker.ts'
import { assertCountsAddUp, MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { replicator } from '../support/null-replicator.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import { C, cancelCall, complete, promoteCall } from './calls.ts'
import { add, AFTER, replace, REUSE, TRACKED } from './jobs.ts'

const HOUR_MS = 3_600_000

/** The job `a` is delayed by an hour, and the channel is saved. */
function withDelayed(settings = {}): MemoryBroker {
  const broker = withSettings({ ...TRACKED, ...settings })
  broker.channel('t', 'c')
  add(broker, 'a', 'a', HOUR_MS, { '##key': 'k' })
  broker.pass(2_000)
  return broker
}

function due(broker: ManualBroker, channel = 'c'): string[] {
  return bodiesOf(drain(broker, 't', channel))
}

function failDue(broker: MemoryBroker): void {
  const consumer = broker.consume()
  broker.pass(1)
  consumer.requeue(consumer.newest, HOUR_MS)
  consumer.leave()
}

describe('a promotion', () => {
  test('is durable without a checkpoint, and only in its channel', async () => {
    const broker = withDelayed()
    broker.channel('t', 'd')
    add(broker, 'b', 'b', HOUR_MS)
    broker.pass(2_000)
    const { count } = broker.c.own.saves
    assert.ok(await complete(broker, promoteCall(broker, 'b', 'token')))
    assert.equal(broker.c.own.saves.count, count)
    assertCountsAddUp(broker)
    const next = broker.afterKill()
    assert.deepEqual([due(next), due(next, 'd')], [['b'], []])
  })

  test('does not end the delay of a later retry after a restart', async () => {
    const broker = withDelayed()
    for (const token of ['own delay', 'first retry']) {
      assert.ok(await complete(broker, promoteCall(broker, 'a', token)))
      failDue(broker)
      broker.pass(2_000)
      assert.deepEqual(due(broker.afterKill()), [], token)
    }
  })

  test('of a retry that no checkpoint has yet is durable too', async () => {
    const broker = withDelayed()
    const { count } = broker.c.own.saves
    await complete(broker, promoteCall(broker, 'a', 'first'))
    failDue(broker)
    assert.ok(await complete(broker, promoteCall(broker, 'a', 'second')))
    assert.ok(broker.c.own.saves.count > count)
    assert.deepEqual(
      drain(broker.afterKill(), 't', 'c').map(({ attempts }) => attempts),
      [2],
    )
  })

  test('is not repeated for a replay, which has the delay again', async () => {
    const broker = withDelayed({ retain_for: '1d' })
    await complete(broker, promoteCall(broker, 'a', 'token'))
    broker.t.seekChannel(broker.c, new ResolvedPosition(new Map([[broker.t.own, 1]])))
    broker.pass(2_000)
    for (const one of [broker.afterKill(), broker]) {
      assert.deepEqual(due(one), [])
      assert.deepEqual([one.c.stats().depth, one.c.stats().deferredCount], [0, 1])
    }
  })

  test("keeps the job's place within its key across a kill", async () => {
    const broker = withDelayed({ order_by: 'key' })
    add(broker, 'before', 'before', 0, { '##key': 'k' })
    broker.pass(10)
    await complete(broker, promoteCall(broker, 'a', 'token'))
    broker.pass(10)
    add(broker, 'after', 'after', 0, { '##key': 'k' })
    broker.pass(10)
    for (const one of [broker.afterKill(), broker]) {
      const consumer = one.consume()
      const order = [1, 2, 3].flatMap(() => {
        one.pass(5)
        return consumer.finishAll()
      })
      assert.deepEqual(order, ['before', 'a', 'after'])
    }
  })

  test('holds if its record is withheld by a pause, and then emptied', async () => {
    const broker = withDelayed()
    const promoting = promoteCall(broker, 'a', 'token')
    broker.t.setPaused(true)
    assert.ok(await complete(broker, promoting))
    assert.equal(broker.t.own.stats().depth, 0)
    broker.t.empty()
    assert.deepEqual(due(broker.afterKill()), ['a'])
  })

  test('in a replicated log waits for no checkpoint', async () => {
    const options = { topics: [{ match: 't', ...TRACKED }] }
    const broker = new MemoryBroker(options, undefined, undefined, replicator)
    const { saves } = broker.c.own
    add(broker, 'a', 'a', HOUR_MS)
    broker.pass(2_000)
    const { count } = saves
    assert.deepEqual(await complete(broker, promoteMessage(broker.t, broker.t.intake.idOf(1))), [C])
    assert.equal(saves.count, count)
  })
})

describe('a token', () => {
  test('gives a repeated call the first answer, also after a kill, and for dedupe_for', async () => {
    for (const call of [cancelCall, promoteCall]) {
      const first = withDelayed()
      const answers = Promise.all([1, 2].map(() => call(first, 'a', 'token')))
      assert.deepEqual(await complete(first, answers), [true, true])
      assert.equal(
        await complete(first, call(first, 'a', call === cancelCall ? 'other' : '')),
        false,
      )
      const broker = first.afterKill()
      const { messageId } = await complete(broker, repeatOf(broker.t, 'token')!)
      assert.equal(messageId, first.t.intake.idOf(1))
      broker.pass(11_000)
      assert.equal(hasApplied(broker.t, 'token'), false)
    }
  })

  test('is known to the node that continues the log', async () => {
    for (const call of [cancelCall, promoteCall]) {
      const other = otherNode()
      other.channel('t', 'c')
      other.t.changeSettings(TRACKED)
      for (const id of 'ab') add(other, id, id, HOUR_MS)
      other.pass(2_000)
      await complete(other, call(other, 'a', 'token'))
      const broker = new MemoryBroker()
      addPartition(broker, other)
      assert.ok(await complete(broker, call(broker, 'a', 'token')))
      assert.deepEqual(due(broker), call === promoteCall ? ['a'] : [])
    }
  })

  test('makes a closing log refuse the call, since the log could not store it', async () => {
    const broker = withDelayed()
    const closing = broker.t.own.close()
    const refused = [cancelCall, promoteCall].map((call) =>
      assert.rejects(call(broker, 'a', 'token'), { name: 'NotDurable' }),
    )
    await complete(broker, Promise.all([closing, ...refused]))
    assert.equal(broker.afterKill().c.stats().deferredCount, 1)
  })

  test('keeps a repeated cancellation from a later job with the id', async () => {
    const broker = withDelayed()
    await complete(broker, cancelCall(broker, 'a', 'token'))
    assert.ok(add(broker, 'a', 'later'))
    assert.ok(await complete(broker, cancelCall(broker, 'a', 'token')))
    assert.deepEqual(due(broker), ['later'])
  })

  test("is kept only if the job was cancelled in the caller's channel", async () => {
    for (const running of ['c', 'd']) {
      const broker = withSettings(TRACKED)
      for (const name of ['c', 'd']) broker.channel('t', name)
      broker.consume(running)
      add(broker, 'a', 'a')
      broker.pass(2_000)
      assert.equal(await complete(broker, cancelCall(broker, 'a', 'token')), running === 'd')
      const next = broker.afterKill()
      assert.equal(hasApplied(next.t, 'token'), running === 'd')
      assert.equal(add(next, 'a', 'again', 0, REUSE), false)
      assert.deepEqual([due(next), due(next, 'd')], running === 'c' ? [['a'], []] : [[], ['a']])
    }
  })

  test("is not read from a publisher's headers, and neither is a promotion", () => {
    const broker = withDelayed()
    const headers = { '##id': 'b', '##cancel': 'x', '##changed': '1', '##call': callKeyOf('token') }
    broker.publish('t', `promoted c/${broker.c.own.epoch}/0`, 0, headers)
    broker.pass(10)
    const next = broker.afterKill()
    assert.deepEqual([hasApplied(next.t, 'token'), due(next)], [false, []])
  })

  test('has the same key in every release', () => {
    assert.equal(
      callKeyOf('The quick brown fox jumps over the lazy dog'),
      '2f1583c3ecee2c675d7bf66ce5e91d2c',
    )
  })
})

test('the cancellations, promotions and replacements of a turn share one sync', async () => {
  const files = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: false,
    blockBytes: 512,
  })
  files.makeFolder(DATA_PATH)
  const broker = new ManualBroker(files, {
    topics: [{ match: 't', ...TRACKED }],
    ackAfter: 'fsync',
  })
  broker.channel('t', 'c')
  const ids = Array.from({ length: 16 }, (_, i) => String(i))
  for (const id of ids) for (const use of 'cpr') add(broker, use + id, id, HOUR_MS)
  broker.pass(2_000)
  const changes: string[] = []
  files.onChange = ({ kind }) => changes.push(kind)
  const calls = ids.flatMap((id) => [
    cancelCall(broker, `c${id}`, `c${id}`),
    promoteCall(broker, `p${id}`, `p${id}`),
  ])
  for (const id of ids) assert.equal(replace(broker, `r${id}`, 'new', HOUR_MS), 'replaced')
  assert.deepEqual(changes, [], 'nothing blocks the turn')
  assert.ok((await complete(broker, Promise.all(calls))).every(Boolean))
  assert.equal(changes.filter((kind) => kind === 'sync').length, 1)
})

test('a run is reported beside the replacement that waits for it', async () => {
  const broker = withSettings(TRACKED)
  const consumer = broker.consume()
  const runOf = (): string | undefined => replacedRunOf(broker.t, C, 'a')
  add(broker, 'a', 'old')
  broker.pass(10)
  const run = consumer.newest
  assert.equal(runOf(), undefined)
  replace(broker, 'a', 'second', 0, AFTER)
  assert.equal(runOf(), run.id)
  assert.ok(await complete(broker, cancelCall(broker, 'a', 'token')))
  assert.equal(runOf(), undefined, 'the run has its id back')
  replace(broker, 'a', 'third', 0, AFTER)
  assert.equal(runOf(), run.id)
  consumer.finish(run)
  assert.equal(runOf(), undefined)
})

test('a cancellation that a crash has undone gets no second finished record', async () => {
  const broker = withDelayed({ keep_finished: '1d' })
  const first = cancelCall(broker, 'a', 'token')
  // The finished record reaches the disk before the cancellation's own record does.
  broker.c.own.recorder!.flush()
  const next = broker.afterKill()
  await complete(broker, first)
  assert.equal(next.c.stats().deferredCount, 1)
  assert.ok(await complete(next, cancelCall(next, 'a', 'token')))
  next.pass(10)
  assert.deepEqual(
    recordsIn(next).map(({ ending }) => ending),
    ['cancelled'],
  )
})
