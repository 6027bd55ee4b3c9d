// A replay omits cancelled messages at once, while its scan for deferred messages takes many turns.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { doAll } from '../../src/base/steps.ts'
import { parsePosition, resolvePosition } from '../../src/history/positions.ts'
import { cancelMessage } from '../../src/topic/cancelling.ts'
import { add, TRACKED } from '../dedupe/jobs.ts'
import { assertCountsAddUp, type MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'

const MESSAGES = 2_500
/** Makes the log several steps of the scan long. */
const PADDING = 400
const DELAY_MS = 600_000

interface Backlog {
  readonly broker: MemoryBroker
  /** The numbers of the messages that were not cancelled. */
  readonly kept: number[]
  readonly deferredCount: number
}

/** The first and the last messages are among those that are cancelled. */
async function backlogWith(settings: object): Promise<Backlog> {
  const random = new Random(SEED)
  const broker = withSettings({ retain_for: '1h', ...settings })
  broker.channel('t', 'c')
  const kept: number[] = []
  const cancelled: string[] = []
  let deferredCount = 0
  for (let i = 0; i < MESSAGES; i++) {
    const isDeferred = random.chance(0.8)
    const sequence = broker.t.endSequence
    add(broker, `id${i}`, String(i).padEnd(PADDING), isDeferred ? DELAY_MS : 0)
    broker.run()
    if (i < 5 || i >= MESSAGES - 5 || random.chance(0.05)) {
      cancelled.push(broker.t.intake.idOf(sequence))
    } else {
      kept.push(i)
      if (isDeferred) deferredCount += 1
    }
  }
  const cancellations = cancelled.map((id) => cancelMessage(broker.t, id))
  broker.pass(10_000)
  await Promise.all(cancellations)
  return { broker, kept, deferredCount }
}

/** Unlike `seek`, it runs no turn. */
function beginReplay(broker: MemoryBroker): void {
  const beginning = parsePosition('beginning', broker.clock.wallMs())!
  broker.t.seekChannel(broker.c, doAll(resolvePosition(broker.t, beginning))!)
}

function assertDelivers(broker: MemoryBroker, backlog: Backlog, name = 'c'): void {
  const channel = broker.channel('t', name)
  broker.run()
  const { depth, deferredCount } = channel.stats()
  assert.deepEqual(
    [depth + deferredCount, deferredCount],
    [backlog.kept.length, backlog.deferredCount],
  )
  const consumer = broker.consume(name)
  const delivered: number[] = []
  for (const waitMs of [0, DELAY_MS]) {
    broker.advance(waitMs)
    for (let taken = consumer.take(); taken.length > 0; taken = consumer.take()) {
      for (const delivery of taken) {
        delivered.push(Number(delivery.body))
        consumer.finish(delivery)
      }
      broker.run()
    }
  }
  assert.deepEqual(
    delivered.toSorted((a, b) => a - b),
    backlog.kept,
  )
  assert.equal(channel.own.pendingCount, 0)
}

for (const settings of [{}, TRACKED, { order_by: 'key' }, { max_depth: '2MiB' }]) {
  const name = JSON.stringify(settings)

  test(`the move does not wait for the scan, and its counts are exact, with ${name}`, async () => {
    const backlog = await backlogWith(settings)
    const { broker } = backlog
    beginReplay(broker)
    assert.equal(broker.c.own.deferral.isComplete, false)
    assert.equal(broker.c.own.pendingCount, backlog.kept.length)
    assertDelivers(broker, backlog)
    assertCountsAddUp(broker)
  })

  test(`a kill at any step of the scan brings no message back, with ${name}`, async () => {
    const backlog = await backlogWith(settings)
    const { broker } = backlog
    const channel = broker.c.own
    beginReplay(broker)
    broker.t.own.saver.saveChannel(channel)
    do {
      assertDelivers(broker.afterKill(), backlog)
      const { absorbedSequence } = channel
      broker.pass(1, () => channel.absorbedSequence > absorbedSequence)
      broker.t.own.saver.saveChannel(channel)
    } while (!channel.deferral.isComplete)
    assertDelivers(broker.afterKill(), backlog)
    assertDelivers(await broker.reopen(), backlog)
  })

  test(`a copy or a second move during the scan omits the same messages, with ${name}`, async () => {
    const backlog = await backlogWith(settings)
    const { broker, kept } = backlog
    const copy = broker.channel('t', 'copy')
    beginReplay(broker)
    assert.equal(seek(broker, 'channel:c', copy), kept.length)
    beginReplay(broker)
    assert.equal(seek(broker, 'beginning'), kept.length)
    assertDelivers(broker.afterKill(), backlog, 'copy')
    assertDelivers(broker, backlog)
  })
}

test('a consumer that is connected during the scan gets no cancelled message', async () => {
  const { broker, kept } = await backlogWith({})
  broker.advance(DELAY_MS)
  beginReplay(broker)
  const consumer = broker.consume('c', { readyCount: MESSAGES })
  broker.run()
  assert.deepEqual(consumer.takeBodies().map(Number), kept)
})
