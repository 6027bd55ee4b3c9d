// The expected effects of `ttl`, `max_depth` and `rate`, as far as clients can observe them.

import type { ExpectedMessage } from './expected-message.ts'
import type { TopicModel } from './topics.ts'
import type { Model } from './model.ts'

/** Whether a message may be too old for its channel. The wall clocks may have been set forward since. */
export function mayHaveExpired({ message }: ExpectedMessage, model: Model): boolean {
  const { ttlMs } = model.rulesOf(message.topic)
  return model.nowMs + model.clockForwardMs >= Math.max(message.publishedMs, message.dueMs) + ttlMs
}

/** Whether a message is certainly too old. What was published while the clocks were set back may live longer. */
export function hasExpired({ message }: ExpectedMessage, model: Model): boolean {
  const { ttlMs } = model.rulesOf(message.topic)
  const bornMs = Math.max(message.publishedMs, message.dueMs)
  return model.nowMs - model.clockBackMs > bornMs + ttlMs + 1
}

/** Whether a message must be in its channel now. */
export function isThere(tracked: ExpectedMessage, model: Model): boolean {
  return tracked.must && !tracked.mayBeDead(model.nowMs) && !mayHaveExpired(tracked, model)
}

/** Whether a topic must refuse publishes because a channel has reached `max_depth`; undefined if that is uncertain. */
export function isFull(topicModel: TopicModel, model: Model): boolean | undefined {
  const { maxDepth } = model.rulesOf(topicModel.topic)
  if (maxDepth === Infinity) return false
  let isCertain = topicModel.channels.size > 0
  for (const name of topicModel.channels.keys()) {
    const { tracked, isDoubtful } = model.channel(topicModel.topic, name)
    let min = 0
    let max = topicModel.countForOthers(name)
    for (const one of tracked.values()) {
      if (one.may) max += 1
      if (hasWaited(one, model)) min += 1
    }
    if (min >= maxDepth && !isDoubtful) return true
    if (max >= maxDepth || isDoubtful) isCertain = false
  }
  return isCertain ? false : undefined
}

/** Whether the message is waiting, and already was before this instant. */
function hasWaited(tracked: ExpectedMessage, model: Model): boolean {
  const isOld = tracked.changedMs < model.nowMs && tracked.message.ackedMs < model.nowMs
  return isOld && tracked.holder === undefined && isThere(tracked, model)
}

/** Whether a channel has just handed out more than its rate allows. */
export function isTooFast(handedOut: number[], nowMs: number, rate: number): boolean {
  if (rate === Infinity) return false
  handedOut.push(nowMs)
  // One second's worth, plus the burst allowance.
  const max = Math.ceil(rate * 1.1) + 1
  if (handedOut.length <= max) return false
  return nowMs - handedOut.shift()! < 1_000
}
