import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { MemoryBroker } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'

const events = (types: string): string[] => Array.from(types, (type) => JSON.stringify({ type }))

function setFilter(broker: MemoryBroker, name: string, types: string | undefined): void {
  const filter = types === undefined ? null : `json:/type in ${types}`
  broker.t.changeSettings({ filter }, name as ChannelName)
  broker.t.channel(name as ChannelName)
}

/** The channel `c` accepts `a`, and `d` accepts `b`. */
function shop(): MemoryBroker {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ retain_for: '1d' })
  setFilter(broker, 'c', 'a')
  setFilter(broker, 'd', 'b')
  return broker
}

function unmatched(broker: MemoryBroker): number {
  broker.run()
  return broker.t.stats().unmatchedCount
}

test('a message that every filter skips is counted once, however it is released', () => {
  const broker = shop()
  broker.mpub(events('abxxba'))
  assert.equal(unmatched(broker), 2)
  for (const event of events('abx')) broker.dpub(event, 60_000)
  assert.equal(unmatched(broker), 3)
  broker.t.setPaused(true)
  broker.mpub(events('xab'.repeat(5_000)))
  assert.equal(unmatched(broker), 3)
  broker.t.setPaused(false)
  assert.equal(unmatched(broker), 5_003)
})

test('a replay counts nothing again, even after a restart', () => {
  const broker = shop()
  broker.mpub(events('axb'))
  seek(broker, 'beginning')
  assert.equal(unmatched(broker), 1)
  broker.pass(5_000)
  const restarted = broker.afterKill()
  seek(restarted, 'beginning')
  assert.equal(unmatched(restarted), 0)
})

test('the count follows the channels and their filters', () => {
  const broker = shop()
  const steps: [change: () => unknown, increase: number][] = [
    [() => setFilter(broker, 'all', undefined), 0],
    [() => broker.t.deleteChannel('all' as ChannelName), 2],
    [() => setFilter(broker, 'tail#ephemeral', undefined), 2],
    [() => setFilter(broker, 'd', 'b,x'), 1],
    [() => setFilter(broker, 'live#ephemeral', 'y'), 0],
    [() => broker.t.deleteChannel('d' as ChannelName), 2],
    [() => setFilter(broker, 'c', undefined), 0],
  ]
  for (const [change, increase] of steps) {
    change()
    const before = unmatched(broker)
    broker.mpub(events('abxy'))
    assert.equal(unmatched(broker) - before, increase, String(change))
  }
})
