// A broker with an ordered channel, and messages that are named after their keys.

import assert from 'node:assert/strict'

import type { Consumer, Delivery } from '../../support/consumer.ts'
import { MemoryBroker } from '../../support/memory-broker.ts'

export const ORDER = { order_by: 'json:/k' }

export function orderedBroker(settings: Record<string, string | number> = {}): MemoryBroker {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ ...ORDER, ...settings })
  // Channels created from now on get the settings. Time advances because 0 means "never".
  broker.c.setPaused(false)
  broker.advance(1)
  return broker
}

/** `x1` has the key x. */
export function body(name: string): string {
  return JSON.stringify({ name, k: /^[a-z]+/.exec(name)?.[0] })
}

export function publish(broker: MemoryBroker, ...names: string[]): void {
  for (const name of names) broker.publish('t', body(name))
  broker.run()
}

export function publishLater(broker: MemoryBroker, name: string, delayMs: number): void {
  broker.dpub(body(name), delayMs)
}

export function nameOf({ body: text }: Delivery): string {
  return (JSON.parse(text) as { name: string }).name
}

/** The names of the messages received since the last call. */
export function received(broker: MemoryBroker, consumer: Consumer): string {
  broker.run()
  return consumer.take().map(nameOf).join(' ')
}

export function deliveryOf(consumer: Consumer, name: string): Delivery {
  const delivery = consumer.deliveries.findLast((one) => nameOf(one) === name)
  assert.ok(delivery !== undefined, `${name} was not delivered`)
  return delivery
}

export function finish(consumer: Consumer, ...names: string[]): void {
  for (const name of names) assert.equal(consumer.finish(deliveryOf(consumer, name)), 'done', name)
}

/** Simulates a crash. The new process sees the files as they are now. */
export function kill(broker: MemoryBroker): MemoryBroker {
  const next = broker.afterKill()
  next.clock.stall(1)
  return next
}

/** Advances the clock until a checkpoint is written. */
export function checkpoint(broker: MemoryBroker): void {
  let isSaved = false
  broker.c.own.checkpoints.onceSaved(() => {
    isSaved = true
  })
  for (let i = 0; i < 30; i++) broker.advance(100)
  assert.ok(isSaved)
}

/** Finishes one message at a time until none is left, and returns their names. */
export function drain(broker: MemoryBroker): string {
  const consumer = broker.consume('c', { readyCount: 1 })
  do broker.advance(1)
  while (consumer.finishAll().length > 0)
  return consumer.deliveries.map(nameOf).join(' ')
}
