import assert from 'node:assert/strict'
import { test } from 'node:test'

import { RUN_BUFFER_BYTES } from '../../../src/channel/delivery/run-buffer.ts'
import { MemoryBroker } from '../../support/memory-broker.ts'

/** Every delivery of its channel is a copy. */
function keyedBroker(): MemoryBroker {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ fair_by: 'json:/k' }, broker.c.name)
  return broker
}

function bodiesOf(fill: string, sizes: readonly number[]): string[] {
  return sizes.map((size) => JSON.stringify({ k: 1, padding: fill.repeat(size) }))
}

const MANY = Array<number>(1_000).fill(200)

test('the buffer of a run is reused only after its subscriber has released it', (t) => {
  const broker = keyedBroker()
  const consumer = broker.consume('c', { isSlow: true })
  const { mock } = t.mock.method(consumer, 'deliver')
  const deliver = (fill: string): Set<unknown> => {
    mock.resetCalls()
    broker.mpub(bodiesOf(fill, MANY))
    broker.run()
    assert.deepEqual(consumer.finishAll(), bodiesOf(fill, MANY))
    return new Set(mock.calls.map(({ arguments: [frames] }) => frames.buffer))
  }
  const borrowed = new Set([...deliver('a'), ...deliver('b')])
  // Fails if a borrowed byte has changed.
  consumer.drain()
  assert.ok([...deliver('c')].every((buffer) => borrowed.has(buffer)))
})

test('messages about as large as the buffer arrive whole, between small ones', () => {
  const broker = keyedBroker()
  const consumer = broker.consume('c', { isSlow: true, takesHeaders: true })
  const sizes = Array.from({ length: 100 }, (_, i) => [10, RUN_BUFFER_BYTES - i]).flat()
  for (const body of bodiesOf('x', sizes)) broker.publish('t', body)
  broker.run()
  consumer.drain()
  assert.deepEqual(consumer.finishAll(), bodiesOf('x', sizes))
})
