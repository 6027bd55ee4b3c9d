import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withHeaders } from '@tsq/protocol'

import { DEAD_LETTERING } from '../../src/window/cells.ts'
import { deadLetters, type MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { GRACE_MS, holderOf, Worker } from './leases/worker.ts'

const SETTINGS = { message_retries: 'yes', max_attempts: 2, retry: '1s..1s' }

function publish(broker: MemoryBroker, body: string, headers: object): void {
  const message = withHeaders(Buffer.from(JSON.stringify(headers)), Buffer.from(body))
  broker.t.intake.publishWithHeaders(message, 0, message.length, 0)
  broker.run()
}

/** Fails every delivery of one message, and returns the second of each. */
function secondsOf(headers: object, settings: object = SETTINGS, flags = {}): number[] {
  const broker = withSettings(settings, flags)
  const consumer = broker.consume()
  publish(broker, 'm', headers)
  const seconds: number[] = []
  for (let second = 0; second < 30; second++) {
    for (let all = consumer.take(); all.length > 0; all = consumer.take()) {
      assert.equal(all[0]!.attempts, seconds.push(second))
      consumer.requeue(all[0]!, 0)
      broker.run()
    }
    broker.advance(1_000)
  }
  assert.deepEqual(deadLetters(broker), ['m'])
  return seconds
}

test("a message's headers replace the channel's attempts and backoff", () => {
  assert.deepEqual(secondsOf({ other: 1 }), [0, 1])
  assert.deepEqual(secondsOf({ '##max_attempts': '1' }), [0])
  assert.deepEqual(secondsOf({ '##max_attempts': 5, '##retry': '2s..5s' }), [0, 2, 6, 11, 16])
  assert.deepEqual(secondsOf({ '##retry': 'off' }), [0, 0])
})

test('they need the setting and a valid value, and --max-req-timeout is their ceiling', () => {
  assert.deepEqual(
    secondsOf({ '##max_attempts': '1' }, { ...SETTINGS, message_retries: 'no' }),
    [0, 1],
  )
  assert.deepEqual(secondsOf({ '##max_attempts': 'many', '##retry': '5' }), [0, 1])
  assert.deepEqual(secondsOf({ '##retry': '1h..1h' }, SETTINGS, { maxReqTimeoutMs: 3_000 }), [0, 3])
})

test('they apply to a lease from before a restart, whose message is only on disk', async () => {
  const before = withSettings(SETTINGS)
  const worker = new Worker(before.c)
  publish(before, 'm', { '##max_attempts': '1' })
  const [leased] = worker.takeLeased()
  before.isStopping = true
  worker.leave()
  const broker = await before.reopen()
  assert.equal(new Worker(broker.c, holderOf(1, 2)).req(leased!), 'done')
  broker.run()
  assert.deepEqual(deadLetters(broker), ['m'])
})

test("a message's own attempts decide of how many crashes it dies, and a crash uses none", () => {
  const broker = withSettings({ ...SETTINGS, max_attempts: 9 })
  let worker = new Worker(broker.c)
  publish(broker, 'poison', { '##max_attempts': '6' })
  for (let run = 1; run <= 6; run++) {
    const [leased] = worker.takeLeased()
    assert.equal(leased?.attempts, 1, `run ${run}`)
    worker.renew(leased)
    worker.leave()
    worker = new Worker(broker.c, holderOf(run + 1))
    broker.pass(GRACE_MS + 1_100)
  }
  assert.deepEqual(deadLetters(broker), ['poison'])
})

test('turning the setting on does not take a suspect past its limit', () => {
  const broker = withSettings({ max_attempts: 1 })
  const crashing = broker.consume()
  for (const body of ['a', 'b']) publish(broker, body, { other: 1 })
  crashing.leave()
  broker.t.changeSettings({ message_retries: 'yes' })
  const consumer = broker.consume()
  broker.pass(120_000)
  assert.equal(consumer.take()[0]?.attempts, 1)
})

/** Kills nsqd while the only message waits for its dead letter. Returns the attempts that the message has after the restart. */
function attemptsAfterKill(broker: MemoryBroker): number {
  const sequence = broker.t.endSequence - 1
  assert.equal(broker.c.own.view().window.stateOf(sequence), DEAD_LETTERING)
  // A pause writes a checkpoint at once.
  broker.t.setChannelPaused(broker.c, true)
  return broker.afterKill().c.own.view().window.attemptsOf(sequence)
}

test('a kill before the dead letter is stored repeats the last attempt', () => {
  const broker = withSettings(SETTINGS)
  const consumer = broker.consume()
  publish(broker, 'm', { '##max_attempts': '1' })
  consumer.requeue(consumer.take()[0]!, 0)
  assert.equal(attemptsAfterKill(broker), 0)
})

test('such a kill takes no attempt from a message that has expired', () => {
  const broker = withSettings({ ...SETTINGS, ttl: '500ms', when_expired: 'dead_letter' })
  const consumer = broker.consume()
  publish(broker, 'm', { '##retry': 'off' })
  consumer.requeue(consumer.take()[0]!, 0)
  broker.clock.stall(2_000)
  broker.c.dispatch()
  assert.equal(attemptsAfterKill(broker), 1)
})

test("force_retry follows a message's own retry instead of the channel's", () => {
  const cases = [
    { retry: 'off', own: '1s..1s', waitMs: 1_000 },
    { retry: '1s..1s', own: 'off', waitMs: 5_000 },
  ]
  for (const { retry, own, waitMs } of cases) {
    const broker = withSettings({ ...SETTINGS, retry, force_retry: 'yes' })
    const consumer = broker.consume()
    publish(broker, 'm', { '##retry': own })
    consumer.requeue(consumer.take()[0]!, 5_000)
    broker.advance(waitMs - 1)
    assert.deepEqual(consumer.takeBodies(), [], `##retry ${own}`)
    broker.advance(1)
    assert.deepEqual(consumer.takeBodies(), ['m'], `##retry ${own}`)
  }
})
