// A publisher's view of topic `t` with `track_ids`.

import { withHeaders } from '@tsq/protocol'

import { cancelMessage } from '../../src/topic/cancelling.ts'
import { promoteMessage } from '../../src/topic/promoting.ts'
import { locateMessage } from '../../src/peek/locate.ts'
import { readContent, resolvePublishId } from '../../src/peek/publish-id.ts'
import type { ManualBroker } from '../support/manual-broker.ts'
import type { MemoryBroker } from '../support/memory-broker.ts'

export const TRACKED = { dedupe_by: 'id', dedupe_for: '10s', track_ids: true }
export const REUSE = { '##reuse': 'true' }
export const AFTER = { '##after': 'true' }

/** Returns whether it is stored. The turn has not run yet. */
export function add(
  broker: ManualBroker,
  id: string,
  body: string,
  delayMs = 0,
  headers = {},
): boolean {
  const next = broker.topic('t').endSequence
  return broker.publish('t', body, delayMs, { '##id': id, ...headers }).end > next
}

/** Finishes all messages of a channel, also those that wait behind others, and returns their bodies. */
export function consumeAll(broker: MemoryBroker, channel: string): string[] {
  const consumer = broker.consume(channel)
  const bodies: string[] = []
  broker.pass(30_000)
  for (let some = consumer.finishAll(); some.length > 0; some = consumer.finishAll()) {
    bodies.push(...some)
    broker.pass(50)
  }
  consumer.leave()
  return bodies
}

/** The body is also the token. */
export function replace(
  broker: ManualBroker,
  id: string,
  body: string,
  delayMs = 0,
  others = {},
): string {
  const headers = Buffer.from(JSON.stringify({ '##id': id, '##replace': body, ...others }))
  return broker
    .topic('t')
    .intake.replace(withHeaders(headers, Buffer.from(body)), delayMs)
    .result()
}

/** Returns whether it was in time. */
export async function cancel(broker: ManualBroker, id: string): Promise<boolean> {
  const topic = broker.topic('t')
  const cancelling = resolvePublishId(topic, id).map((one) => cancelMessage(topic, one))
  broker.pass(topic.intake.tracked === undefined ? 2_000 : 50)
  return (await Promise.all(cancelling)).some((one) => one?.late.length === 0)
}

/** Returns the channels in which it was deferred. */
export async function promote(broker: ManualBroker, id: string): Promise<unknown> {
  const topic = broker.topic('t')
  const [found] = resolvePublishId(topic, id)
  const promoting = found === undefined ? undefined : promoteMessage(topic, found)
  broker.pass(50)
  return promoting
}

/** The body of the pending message. */
export function find(broker: ManualBroker, id: string): string | undefined {
  const topic = broker.topic('t')
  const [found] = resolvePublishId(topic, id)
  if (found === undefined) return undefined
  const [channel] = locateMessage(topic, found, broker.clock.wallMs())?.channels.values() ?? []
  return channel?.state === 'finished' ? undefined : readContent(topic, found)?.body.toString()
}
