import type { ConnectionModel } from '../model/connection-model.ts'
import type { Message } from '../model/message.ts'
import type { ExpectedMessage } from '../model/expected-message.ts'
import type { TopicModel } from '../model/topics.ts'
import { hasExpired, exceedsRate, mayHaveExpired } from '../model/limits.ts'
import { isInKeyOrder, isKeyInFlight } from '../model/order.ts'
import type { Model } from '../model/model.ts'

/** A message that nsqd is sending, and the model's state for it before this delivery. */
export interface Delivery {
  readonly message: Message
  readonly connectionModel: ConnectionModel
  /** Undefined if the channel was never expected to deliver the message. */
  readonly tracked: ExpectedMessage | undefined
  readonly attempts: number
  readonly id: string
  /** Whether no other message ever had this id, except one that a power cut may have lost. */
  readonly isOwnId: boolean
  readonly topicModel: TopicModel
  readonly nowMs: number
}

/** The invariants for every delivery. */
export const DELIVERY_INVARIANTS: Readonly<
  Record<string, (delivery: Delivery, model: Model) => boolean>
> = {
  'no two messages have the same id': ({ isOwnId }) => isOwnId,

  'a message keeps its id': ({ message, id }) => message.id === undefined || message.id === id,

  'a channel gets only messages published since its creation': ({ tracked }) =>
    tracked !== undefined,

  'a finished message is not redelivered': ({ tracked }) => tracked?.isAllowed !== false,

  'a message is in flight to one subscriber of a channel at most': ({ tracked, nowMs }) =>
    tracked?.holder === undefined || tracked.deadlineMs <= nowMs,

  'no consumer has more in flight than its ready count': ({ connectionModel, nowMs }) =>
    connectionModel.hasLeft || connectionModel.hasRoom(nowMs),

  'a deferred message is not delivered early': ({ tracked, nowMs }, { clockForwardMs }) =>
    tracked === undefined || nowMs + clockForwardMs + 1 >= tracked.dueMs,

  'attempts are counted': ({ tracked, message, attempts }, model) =>
    tracked === undefined ||
    (attempts > tracked.durableAttempts && attempts <= tracked.attempts + 1) ||
    // With `max_attempts`, a delivery that nsqd itself cut short does not count.
    (tracked.wasInterrupted &&
      attempts === tracked.durableAttempts &&
      model.rulesOf(message.topic).maxAttempts < Infinity) ||
    // After a restart, a message on its last attempt is delivered with that attempt number again.
    tracked.isExhausted ||
    attempts === model.rulesOf(message.topic).maxAttempts,

  'no delivery has a number above max_attempts': ({ message, attempts }, model) =>
    attempts <= model.rulesOf(message.topic).maxAttempts,

  'an expired message is not delivered': ({ tracked }, model) =>
    tracked === undefined || !hasExpired(tracked, model),

  'a channel delivers no faster than its rate': ({ message, connectionModel, nowMs }, model) =>
    model.isEnding ||
    !exceedsRate(connectionModel.channel!.deliveryTimes, nowMs, model.rulesOf(message.topic).rate),

  'with order_by, no two messages of a key are in flight': (delivery, model) =>
    !isKeyInFlight(delivery, model),

  'with order_by, a message is delivered only after its predecessor is settled': (
    delivery,
    model,
  ) => isInKeyOrder(delivery, model),

  'a paused channel gets nothing': ({ topicModel, connectionModel }) =>
    topicModel.channels.get(connectionModel.channel!.name)?.isPaused !== true,

  'a paused topic holds back new messages': ({ topicModel, message, tracked }, model) =>
    !topicModel.isPaused ||
    !topicModel.unreleased.has(message) ||
    // A paused topic releases expired messages. The clocks may have been set back since.
    (tracked !== undefined && mayHaveExpired(tracked, model)),
}
