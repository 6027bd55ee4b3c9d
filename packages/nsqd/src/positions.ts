// Positions as clients give them, which may name a message by its publish id.

import {
  doAll,
  parsePosition,
  type Position,
  POSITION_SYNTAX,
  resolvePosition,
  resolvePublishId,
  type Topic,
} from '@tsq/broker'
import { type ChannelName, isEphemeralName } from '@tsq/protocol'
import { lacksZone } from '@tsq/protocol/values'

const PUBLISH_ID = 'id:'
/** No message has this id. */
const NO_MESSAGE_ID = ''

export const GIVEN_POSITION_SYNTAX = `${POSITION_SYNTAX}. A time needs its zone`

export type GivenPosition = Position | { readonly kind: 'publish_id'; readonly id: string }

/** Returns undefined for an invalid position, and for a time without a zone: the sender's may differ from nsqd's. */
export function parseGivenPosition(text: string, nowMs: number): GivenPosition | undefined {
  if (!text.startsWith(PUBLISH_ID)) return lacksZone(text) ? undefined : parsePosition(text, nowMs)
  const id = text.slice(PUBLISH_ID.length)
  return id === '' ? undefined : { kind: 'publish_id', id }
}

/**
 * Replaces a publish id by the id of its message. One that this node does not know is then treated
 * like an unknown message id: it is an error only if the position is needed.
 *
 * @throws if a read fails.
 */
export function positionInTopic(topic: Topic, given: GivenPosition): Position {
  if (given.kind !== 'publish_id') return given
  return { kind: 'message', id: resolvePublishId(topic, given.id)[0] ?? NO_MESSAGE_ID }
}

/**
 * Where a consumer's channel begins if it is new.
 * Returns a promise while other nodes search for the message. The caller then tries again.
 */
export function startOfChannel(
  topic: Topic,
  channel: ChannelName,
  given: GivenPosition,
): Position | Promise<void> {
  const isNew = !topic.channels.has(channel)
  if (isNew && topic.router && (given.kind === 'message' || given.kind === 'publish_id'))
    return topic.router.locate(given)
  return positionInTopic(topic, given)
}

/**
 * Whether a consumer asks for stored messages that its channel has never had, because something else
 * created the channel later than `from`. A consumer that only restarts with the same
 * option misses nothing. Where a channel began is known until it moves.
 */
export function hasMissedStart(topic: Topic, channel: ChannelName, from: Position): boolean {
  if (isEphemeralName(channel)) return false
  const late = topic.parts
    .map((part) => {
      const { createdAt = 0, restoredStart = 0 } = part.channels.get(channel)?.admin.history ?? {}
      return { part, end: createdAt || restoredStart }
    })
    .filter(({ part, end }) => end > part.log.firstSequence)
  if (late.length === 0) return false
  try {
    const start = doAll(resolvePosition(topic, from))
    if (start === undefined || late.every(({ part, end }) => start.sequenceIn(part) >= end))
      return false
  } catch {
    // An unreadable message must not keep the consumer from subscribing. It may be a missed one.
  }
  return true
}

/** Like {@link hasMissedStart}, and logs it. */
export function checkMissedStart(topic: Topic, channel: ChannelName, from: Position): boolean {
  if (!hasMissedStart(topic, channel, from)) return false
  topic.logger.warn(
    `channel(${channel}): a consumer's "from" has no effect, because the channel was created without it. To deliver the earlier messages, run "tsq channel seek ${topic.name} ${channel} <position>"`,
    { about: 'input' },
  )
  return true
}
