// Jobs with children in topic `t`.

import { type ChildJob, FAMILY_HEADER } from '@tsq/protocol'

import { locateMessage } from '../../src/peek/locate.ts'
import { resolvePublishId } from '../../src/peek/publish-id.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { add, replace, TRACKED } from '../dedupe/jobs.ts'
import type { ManualBroker } from '../support/manual-broker.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'

const FAMILY = { [FAMILY_HEADER]: 'true' }

export function familyBroker(settings = {}, options: Partial<BrokerOptions> = {}): MemoryBroker {
  const broker = withSettings({ ...TRACKED, ...settings }, options)
  broker.channel('t', 'c')
  broker.advance(2_000)
  return broker
}

function packed(body: string, children: readonly (string | ChildJob)[]): string {
  const jobs = children.map((child) => (typeof child === 'string' ? { body: child } : child))
  return JSON.stringify({ body, children: jobs })
}

/** The parent's body is its id. Returns whether it is stored. */
export function addFamily(
  broker: ManualBroker,
  id: string,
  children: readonly (string | ChildJob)[],
  body = id,
): boolean {
  const isStored = add(broker, id, packed(body, children), 0, FAMILY)
  broker.run()
  return isStored
}

export function replaceFamily(
  broker: MemoryBroker,
  id: string,
  body: string,
  children: readonly (string | ChildJob)[],
): string {
  const result = replace(broker, id, packed(body, children), 0, { ...FAMILY, '##replace': body })
  broker.run()
  return result
}

/** As in `1/3`, or undefined unless the job waits for its children in channel `c`. */
export function progressOf(broker: MemoryBroker, id: string): string | undefined {
  const [found] = resolvePublishId(broker.t, id)
  const located = found && locateMessage(broker.t, found, broker.clock.wallMs())
  const { children } = (located && located.channels.get(broker.c.name)) || {}
  return children && `${children.ended}/${children.total}`
}

/** Finishes every message that is delivered within some seconds, and returns their bodies. */
export function workOff(broker: MemoryBroker, channel = 'c'): string[] {
  const consumer = broker.consume(channel)
  const bodies: string[] = []
  for (let round = 0; round < 10; round++) {
    broker.advance(1_000)
    bodies.push(...consumer.finishAll())
  }
  consumer.leave()
  return bodies
}
