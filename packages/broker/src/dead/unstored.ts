// Failed messages whose dead letters have no room on the disk. They are returned in place, which writes nothing.

import type { ChannelName } from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import { checkRoomToReturn } from '../publishing/max-depth.ts'
import { PublishFailure, TopicFull } from '../log/outcomes.ts'
import type { Steps } from '../base/steps.ts'
import type { TopicPart } from '../topic/part.ts'
import type { Topic } from '../topic/topic.ts'
import type { DeadLetterQueue, RunSteps, Taken } from './dead-letter-queue.ts'
import { DeadLetterFilter, type DeadLetterSelector } from '../peek/filter.ts'

/** How many messages are read per step. */
const READ_STEP = 2_048
const NONE: Taken = { count: 0, left: 0 }

export interface Returned extends Taken {
  /** Failed messages that still wait for room for their dead letters. They do not count as `left` unless another call should follow. */
  readonly unstored?: number
}

interface ReturnRequest {
  readonly choice: DeadLetterSelector
  readonly limit: number
  /** Applies only to stored dead letters, since the others are not copied. */
  readonly limitBytes?: number | undefined
  readonly run: RunSteps
}

/** How many of them a selector matches. Only one without criteria matches any. */
export function countUnstored(topic: Topic, name: ChannelName, choice: DeadLetterSelector): number {
  if (!new DeadLetterFilter(choice).matchesAll) return 0
  return topic.parts.reduce(
    (sum, { channels }) => sum + (channels.get(name)?.admin.unstoredCount ?? 0),
    0,
  )
}

/**
 * Returns the stored dead letters of a channel, and then the messages that wait to become one.
 *
 * @param queue undefined if the channel has no dead-letter topic.
 * @throws {PublishFailure} if nothing could be returned, for another reason than `max_depth`.
 */
export async function returnFailed(
  topic: Topic,
  name: ChannelName,
  queue: DeadLetterQueue | undefined,
  { choice, limit, limitBytes, run }: ReturnRequest,
): Promise<Returned> {
  let stored = NONE
  let failure: PublishFailure | undefined
  try {
    stored = (await queue?.return(topic, name, choice, limit, limitBytes)) ?? NONE
  } catch (error) {
    if (!(error instanceof PublishFailure)) throw error
    failure = error
    stored = { count: 0, left: (await queue!.list(choice, { limit: 0, maxBytes: 0 })).left }
  }
  const waiting = countUnstored(topic, name, choice)
  // The stored ones are older, but are now at the end of the log, so these would overtake them.
  const mustWait = stored.count > 0 && topic.channels.get(name)?.own.order !== undefined
  if (waiting > 0 && mustWait) return { ...stored, unstored: waiting }
  const inPlace =
    waiting > 0 ? await run(returnInPlace(topic, name, limit - stored.count)) : { count: 0 }
  if (failure !== undefined && inPlace.count === 0) throw failure
  const unstored = countUnstored(topic, name, choice)
  return {
    ...stored,
    ...inPlace,
    count: stored.count + inPlace.count,
    left: stored.left + unstored,
    ...(unstored > 0 && { unstored }),
  }
}

function* returnInPlace(
  topic: Topic,
  name: ChannelName,
  limit: number,
): Steps<Omit<Taken, 'left'>> {
  let count = 0
  let isFull = false
  for (const part of topic.listedParts) {
    const channel = part.channels.get(name)
    if (channel === undefined) continue
    const chosen = yield* chooseUnexpired(channel, limit - count)
    if (chosen.size === 0) continue
    if (wouldDrop(part, name)) isFull = true
    else count += channel.admin.returnUnstored(chosen)
  }
  return { count, ...(isFull && { full: true }) }
}

/** The oldest ones that would be delivered. A message keeps its TTL, so an expired one would be discarded without a dead letter. */
function* chooseUnexpired(channel: ChannelLog, limit: number): Steps<Set<number>> {
  const chosen = new Set<number>()
  const reader = new LogReader(channel.view().log, Infinity)
  let steps = 0
  for (const sequence of channel.admin.unstored()) {
    if (chosen.size >= limit) break
    const found = reader.find(sequence)
    if (found.kind === 'frame' && !channel.admin.mayHaveExpired(found)) chosen.add(sequence)
    if (++steps % READ_STEP !== 0 && !reader.isPauseDue) continue
    reader.beforePause()
    yield
    if (channel.isExiting) break
  }
  return chosen
}

/** The backlog already includes these messages, but they are not dropped while they wait for their dead letters. */
function wouldDrop(part: TopicPart, name: ChannelName): boolean {
  try {
    checkRoomToReturn(part, name, 0)
    return false
  } catch (error) {
    if (error instanceof TopicFull) return true
    throw error
  }
}
