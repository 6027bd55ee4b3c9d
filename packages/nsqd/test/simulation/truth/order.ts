// The guarantees of `order_by` for messages with the same key, as far as clients can observe them.

import type { Delivery } from '../invariants/deliveries.ts'
import { isThere } from './limits.ts'
import type { Message } from './message.ts'
import type { Owed } from './owed.ts'
import type { Truth } from './truth.ts'

/** All messages by topic and key. */
export class Keys {
  readonly #messages = new Map<string, Message[]>()
  #count = 0

  /** Appends a message to the publish order. */
  add(message: Message): void {
    this.#count += 1
    message.place = this.#count
    if (message.key === undefined) return
    const like = this.like(message)
    if (like.length === 0) this.#messages.set(`${message.topic} ${message.key}`, like)
    like.push(message)
  }

  /** All messages with this message's key, including itself. */
  like({ topic, key }: Message): Message[] {
    return this.#messages.get(`${topic} ${key}`) ?? []
  }
}

/** Whether another message with the same key is in flight. */
export function isKeyInFlight(delivery: Delivery, truth: Truth): boolean {
  return others(delivery, truth).some(
    ({ holder, deadlineMs }) => holder !== undefined && deadlineMs > delivery.nowMs,
  )
}

/** Whether all messages that must be settled before this one are. */
export function isItsTurn(delivery: Delivery, truth: Truth): boolean {
  const { message, owed, place } = delivery
  return !others(delivery, truth).some((other) => {
    if (!isThere(other, truth)) return false
    const isInPlace = other.message.delayMs === 0 && other.message.onlyFor === undefined
    if (isInPlace) return other.message.place < message.place
    // A deferred or returned message gets its position only when it is first delivered. Until then others may overtake it.
    return owed?.attempts === 0 && other.placedMs >= place.orderedMs
  })
}

/** The channel's other messages with the same key. Each log is ordered separately. */
function others({ message, conversation, place }: Delivery, truth: Truth): Owed[] {
  if (place.orderedMs === Infinity || message.key === undefined || message.isContested) return []
  const all: Owed[] = []
  for (const other of truth.keys.like(message)) {
    if (other === message || !isSameLog(other, message, truth)) continue
    const owed = conversation.channel!.owed.get(other)
    if (owed !== undefined) all.push(owed)
  }
  return all
}

function isSameLog(one: Message, other: Message, { isReplicated }: Truth): boolean {
  if (!isReplicated) return true
  const isSameInstant = one.publishedMs === other.publishedMs
  return one.nodeId === other.nodeId && isSameInstant && !one.isContested
}
