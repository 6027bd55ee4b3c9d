// A schedule's key is refused where that of a publish is. See docs/dev/delivery.md#keys-that-order-nothing.

import type { TopicName } from '@tsq/protocol'

import { type KeyHost, whyKeyIsUnused } from '../session/unused-keys.ts'
import { ScheduleError } from './error.ts'

/** @throws {ScheduleError} */
export async function checkScheduleKey(
  host: KeyHost,
  topic: TopicName,
  name: string,
  { key }: Readonly<Record<string, unknown>>,
): Promise<void> {
  // The parser of definitions refuses any other value.
  if (typeof key !== 'string' || key === '') return
  let reason = whyKeyIsUnused(host, topic)
  while (reason instanceof Promise) {
    await reason
    reason = whyKeyIsUnused(host, topic)
  }
  if (reason !== undefined) throw unusedKeyError(topic, name)
}

export function unusedKeyError(topic: string, name: string): ScheduleError {
  return new ScheduleError(
    'INVALID_SCHEDULE',
    `the key of schedule ${name} orders nothing, because topic ${topic} has no order_by; omit the key, or give the queue or the topic order_by=key`,
  )
}
