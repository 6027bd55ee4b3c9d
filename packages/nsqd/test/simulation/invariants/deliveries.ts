import type { Conversation } from '../truth/conversation.ts'
import type { Message } from '../truth/message.ts'
import type { Owed } from '../truth/owed.ts'
import type { TopicPlace } from '../truth/places.ts'
import { hasExpired, isTooFast, mayHaveExpired } from '../truth/limits.ts'
import { isItsTurn, isKeyInFlight } from '../truth/order.ts'
import type { Truth } from '../truth/truth.ts'

/** A message that nsqd is sending, and the model's state for it before this delivery. */
export interface Delivery {
  readonly message: Message
  readonly conversation: Conversation
  /** Undefined if the channel was never expected to deliver the message. */
  readonly owed: Owed | undefined
  readonly attempts: number
  readonly id: string
  /** Whether no other message ever had this id, except one that a power cut may have lost. */
  readonly isOwnId: boolean
  readonly place: TopicPlace
  readonly nowMs: number
}

/** The invariants for every delivery. */
export const OF_DELIVERIES: Readonly<
  Record<string, (delivery: Delivery, truth: Truth) => boolean>
> = {
  'no two messages have the same id': ({ isOwnId }) => isOwnId,

  'a message keeps its id': ({ message, id }) => message.id === undefined || message.id === id,

  'a channel gets only what was published since it was made': ({ owed }) => owed !== undefined,

  'what was finished does not come again': ({ owed }) => owed?.may !== false,

  'a message is in flight to one subscriber of a channel at most': ({ owed, message, nowMs }) =>
    owed?.holder === undefined || owed.deadlineMs <= nowMs || message.isContested,

  'nobody has more in flight than its ready count': ({ conversation, nowMs }) =>
    conversation.isOver || conversation.hasRoom(nowMs),

  'a deferred message does not come early': ({ owed, message, nowMs }, { hurriedMs }) =>
    owed === undefined || message.isContested || nowMs + hurriedMs + 1 >= owed.dueMs,

  'attempts are counted': ({ owed, message, attempts }, truth) =>
    owed === undefined ||
    message.isContested ||
    (attempts > owed.sureAttempts && attempts <= owed.attempts + 1) ||
    // After a restart, a message on its last attempt is delivered with that attempt number again.
    owed.isExhausted ||
    attempts === truth.rulesOf(message.topic).maxAttempts,

  'no delivery has a number above max_attempts': ({ message, attempts }, truth) =>
    attempts <= truth.rulesOf(message.topic).maxAttempts,

  'nobody gets what has expired': ({ owed }, truth) =>
    owed === undefined || !hasExpired(owed, truth),

  'a channel hands out no more than its rate': ({ message, conversation, nowMs }, truth) =>
    truth.isEnding ||
    !isTooFast(conversation.channel!.handedOut, nowMs, truth.rulesOf(message.topic).rate),

  'with order_by, no two messages of a key are in flight': (delivery, truth) =>
    !isKeyInFlight(delivery, truth),

  'with order_by, nobody gets a message before the one before it is settled': (delivery, truth) =>
    isItsTurn(delivery, truth),

  'a paused channel gets nothing': ({ place, conversation }) =>
    place.channels.get(conversation.channel!.name)?.isPaused !== true,

  'a paused topic keeps what is new': ({ place, message, owed }, truth) =>
    !place.isPaused ||
    !place.unreleased.has(message) ||
    // A paused topic releases expired messages. The clocks may have been set back since.
    (owed !== undefined && mayHaveExpired(owed, truth)),
}
