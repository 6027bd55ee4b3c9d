// The guarantees of `order_by` for messages with the same key, as far as clients can observe them.

import type { Delivery } from '../invariants/deliveries.ts'
import { mustBePresent } from './limits.ts'
import type { Message } from './message.ts'
import type { ExpectedMessage } from './expected-message.ts'
import type { Model } from './model.ts'

/** All messages by topic and key. */
export class Keys {
  readonly #messages = new Map<string, Message[]>()
  #count = 0

  /** Appends a message to the publish order. */
  add(message: Message): void {
    this.#count += 1
    message.position = this.#count
    if (message.key === undefined) return
    const sameKey = this.sameKey(message)
    if (sameKey.length === 0) this.#messages.set(`${message.topic} ${message.key}`, sameKey)
    sameKey.push(message)
  }

  /** All messages with this message's key, including itself. */
  sameKey({ topic, key }: Message): Message[] {
    return this.#messages.get(`${topic} ${key}`) ?? []
  }
}

/** Whether another message with the same key is in flight. */
export function isKeyInFlight(delivery: Delivery, model: Model): boolean {
  return others(delivery, model).some(
    ({ holder, deadlineMs }) => holder !== undefined && deadlineMs > delivery.nowMs,
  )
}

/** Whether all messages that must be settled before this one are. */
export function isInKeyOrder(delivery: Delivery, model: Model): boolean {
  const { message, tracked, topicModel } = delivery
  return !others(delivery, model).some((other) => {
    if (!mustBePresent(other, model)) return false
    const hasPosition = other.message.delayMs === 0 && other.message.onlyFor === undefined
    if (hasPosition) return other.message.position < message.position
    // A deferred or returned message gets its position only when it is first delivered. Until then others may overtake it.
    return tracked?.attempts === 0 && other.orderedAtMs >= topicModel.orderedMs
  })
}

/** The channel's other messages with the same key. */
function others(
  { message, connectionModel, topicModel }: Delivery,
  model: Model,
): ExpectedMessage[] {
  if (topicModel.orderedMs === Infinity || message.key === undefined) return []
  const all: ExpectedMessage[] = []
  for (const other of model.keys.sameKey(message)) {
    if (other === message) continue
    const tracked = connectionModel.channel!.tracked.get(other)
    if (tracked !== undefined) all.push(tracked)
  }
  return all
}
