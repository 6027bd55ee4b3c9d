// The expected effects of `ttl`, `max_depth` and `rate`, as far as clients can observe them.

import type { Owed } from './owed.ts'
import type { TopicPlace } from './places.ts'
import type { Truth } from './truth.ts'

/** Whether a message may be too old for its channel. The wall clocks may have been set forward since. */
export function mayHaveExpired({ message }: Owed, truth: Truth): boolean {
  const { ttlMs } = truth.rulesOf(message.topic)
  return truth.nowMs + truth.hurriedMs >= Math.max(message.publishedMs, message.dueMs) + ttlMs
}

/** Whether a message is certainly too old. What was published while the clocks were set back may live longer. */
export function hasExpired({ message }: Owed, truth: Truth): boolean {
  const { ttlMs } = truth.rulesOf(message.topic)
  const bornMs = Math.max(message.publishedMs, message.dueMs)
  return truth.nowMs - truth.delayedMs > bornMs + ttlMs + 1
}

/** Whether a message must be in its channel now. */
export function isThere(owed: Owed, truth: Truth): boolean {
  return owed.must && !owed.mayBeDead(truth.nowMs) && !mayHaveExpired(owed, truth)
}

/** Whether a topic must refuse publishes because a channel has reached `max_depth`; undefined if that is uncertain. */
export function isFull(place: TopicPlace, truth: Truth): boolean | undefined {
  const { maxDepth } = truth.rulesOf(place.topic)
  if (maxDepth === Infinity) return false
  let isCertain = place.channels.size > 0
  for (const name of place.channels.keys()) {
    const { owed, isDoubtful } = truth.channel(place.topic, name)
    let least = 0
    let most = place.countForOthers(name)
    for (const one of owed.values()) {
      if (one.may) most += 1
      if (hasWaited(one, truth)) least += 1
    }
    if (least >= maxDepth && !isDoubtful) return true
    if (most >= maxDepth || isDoubtful) isCertain = false
  }
  return isCertain ? false : undefined
}

/** Whether the message is waiting, and already was before this instant. */
function hasWaited(owed: Owed, truth: Truth): boolean {
  const isOld = owed.changedMs < truth.nowMs && owed.message.ackedMs < truth.nowMs
  return isOld && owed.holder === undefined && isThere(owed, truth)
}

/** Whether a channel has just handed out more than its rate allows. */
export function isTooFast(handedOut: number[], nowMs: number, rate: number): boolean {
  if (rate === Infinity) return false
  handedOut.push(nowMs)
  // One second's worth, plus the burst allowance.
  const most = Math.ceil(rate * 1.1) + 1
  if (handedOut.length <= most) return false
  return nowMs - handedOut.shift()! < 1_000
}
