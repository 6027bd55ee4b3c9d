import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { resolvePosition, parsePosition, previewSeek } from '../../src/history/positions.ts'
import { doAll } from '../../src/base/steps.ts'
import { MemoryBroker, withSettings } from '../support/memory-broker.ts'

const C = 'c' as ChannelName
const SOURCE = 'source' as ChannelName
const HOUR_MS = 3_600_000

function resolve(broker: MemoryBroker, position: string) {
  return doAll(resolvePosition(broker.t, parsePosition(position, broker.clock.wallMs())!))!
}

/** Two channels in a random state, each with the numbers of the messages that it has not finished. */
function scenario(seed: number) {
  const random = new Random(seed)
  const order = seed % 2 === 0 ? { order_by: 'json:/key' } : {}
  const broker = withSettings({ retain_for: '10d', ...order })
  const channels = [C, SOURCE].map((name) => {
    const consumer = broker.consume(name, { msgTimeoutMs: HOUR_MS })
    consumer.setReady(1 + random.below(6))
    return { name, consumer, unread: new Set<number>() }
  })
  const sequences: number[] = []
  for (let n = 0; n < 40; n++) {
    sequences.push(broker.t.endSequence)
    const body = JSON.stringify({ n, key: random.below(4) })
    if (random.below(4) === 0) broker.dpub(body, 1 + random.below(30_000))
    else broker.pub(body)
    broker.advance(1_000)
    for (const { name, consumer, unread } of channels) {
      unread.add(n)
      for (const delivery of random.below(2) === 0 ? consumer.take() : []) {
        const choice = random.below(10)
        if (choice < 2) consumer.requeue(delivery, choice * 20_000)
        else if (choice < 9 && consumer.finish(delivery) === 'done')
          unread.delete(JSON.parse(delivery.body).n)
      }
      const cancelled = random.below(5 * (n + 1))
      if (
        cancelled <= n &&
        broker.t.channel(name).own.admin.take([sequences[cancelled]!], false).length > 0
      )
        unread.delete(cancelled)
    }
  }
  broker.run()
  const at = random.below(40)
  const replayed = Array.from({ length: 40 - at }, (_, i) => at + i)
  const older = [...channels[0]!.unread].filter((n) => n < at).toSorted((a, b) => a - b)
  return {
    broker,
    channels,
    replayed,
    older,
    start: resolve(broker, broker.t.intake.idOf(sequences[at]!)),
  }
}

function drain(broker: MemoryBroker): number[] {
  const consumer = broker.consume('c', { msgTimeoutMs: HOUR_MS })
  const received: number[] = []
  for (let i = 0; i < 100 && broker.c.own.pendingCount > 0; i++) {
    broker.advance(2_000)
    received.push(...consumer.finishAll().map((body) => JSON.parse(body).n as number))
  }
  assert.equal(broker.c.own.pendingCount, 0)
  return received.toSorted((a, b) => a - b)
}

test('a seek and a copy report exactly the unread messages that they skip', () => {
  for (let seed = SEED; seed < SEED + 60; seed++) {
    const { broker, channels, older, start } = scenario(seed)
    const [own, source] = channels.map(({ unread }) => unread)
    const starts = [
      start,
      resolve(broker, 'end'),
      resolve(broker, 'beginning'),
      resolve(broker, 'channel:source'),
    ]
    assert.deepEqual(
      starts.map((one) => previewSeek(broker.t, one, C).skipped),
      [older.length, own!.size, 0, [...own!].filter((n) => !source!.has(n)).length],
      `seed ${seed}`,
    )
  }
})

test('a seek that keeps unread messages delivers them and the replay once each, also after a kill', () => {
  for (let seed = SEED; seed < SEED + 60; seed++) {
    const { broker, channels, older, replayed, start } = scenario(seed)
    const expected = [...older, ...replayed]
    const { messages, skipped } = previewSeek(broker.t, start.keepingUnread(C))
    broker.t.seekChannel(broker.c, start.keepingUnread(C))
    assert.deepEqual(
      [messages, skipped, broker.c.own.pendingCount],
      [expected.length, 0, expected.length],
      `seed ${seed}`,
    )
    channels[0]!.consumer.leave()
    assert.deepEqual(drain(seed % 3 === 0 ? broker.afterKill() : broker), expected, `seed ${seed}`)
  }
})

test('a first channel that starts at the end reports the messages that the topic kept for it', () => {
  const broker = new MemoryBroker()
  broker.pub('a', 'b', 'c')
  assert.equal(previewSeek(broker.t, resolve(broker, 'end'), C).skipped, 3)
  assert.equal(previewSeek(broker.t, resolve(broker, 'beginning'), C).skipped, 0)
})

test('30 February is not a position', () => {
  assert.equal(parsePosition('2026-02-30', 0), undefined)
})
