// Counts what other limits would discard of one log: of a channel's messages, or of its history.

import { frameBytesAt } from '@tsq/protocol'

import type { Steps } from '../base/steps.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { isOver } from '../channel/delivery/expiry.ts'
import { ownTtlAt } from '../channel/delivery/own-ttl.ts'
import { Matcher } from '../channel/filter/matcher.ts'
import { UnreadBytes } from '../channel/sizes/unread-bytes.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import type { PartState } from '../part/part-state.ts'
import type { ChannelValues, TopicValues } from '../settings/table.ts'
import { dropsSooner, expiresSooner, ttlOf } from '../settings/tightening.ts'
import type { Clock } from '../time/clock.ts'
import { DEAD_LETTERING, DEFERRED, IN_FLIGHT, SETTLED } from '../window/cells.ts'
import { existingIn, pendingIn, readEach, skips, STEP, until } from './counting.ts'
import type { LogCleaner } from './log-cleaner.ts'

export interface Count {
  count: number
  /** How many could not be read in time. Any of those may be discarded too. */
  unchecked: number
}

export interface Counting {
  readonly clock: Clock
  readonly isLate: () => boolean
}

export interface BacklogChange {
  readonly part: PartState
  /** Undefined for the messages that wait for a topic's first channel. */
  readonly channel: ChannelLog | undefined
  readonly before: ChannelValues
  /** Its filter selects the messages that count. */
  readonly after: ChannelValues
}

export interface BacklogDiscards {
  readonly ttl: Count
  readonly maxDepth: Count
  /** How many messages the new `ttl` would turn into dead letters. */
  deadLettered: number
}

/**
 * What `ttl` and `max_depth` would discard that the earlier settings keep. A message that waits for a
 * retry is judged by its age at that retry. One in flight counts too, since it would lose its retries.
 */
export function* countBacklogDiscards(
  change: BacklogChange,
  { clock, isLate }: Counting,
): Steps<BacklogDiscards> {
  const { part, channel, before, after } = change
  const { log, removals, releasedSequence } = part
  const end = log.committedSequence
  let left = (channel?.pendingCount ?? 0) + log.countBetween(releasedSequence, end)
  const result = { ttl: noCount(), maxDepth: noCount(), deadLettered: 0 }
  const checksTtl = expiresSooner(before, after)
  const mayExceed = left > after.maxDepth.messages || log.diskBytes > after.maxDepth.bytes
  const checksDepth = part.traits.dropsAtMaxDepth && dropsSooner(before, after) && mayExceed
  if (!checksTtl && !checksDepth) return result

  const window = channel?.view().window
  const unreadFrom = window?.cursor ?? releasedSequence
  const stateOf = (at: number): number => window?.stateOf(at) ?? SETTLED
  // The log is in order of age. If only the age matters, a message that is too young to expire is
  // followed by younger ones, and among those only a retry can be late enough.
  const goesByAge = !checksDepth && before.ttl !== 'off' && before.whenExpired === after.whenExpired
  let isYoung = false
  const sequences = until(
    channel === undefined ? existingIn(log, unreadFrom, end) : pendingIn(channel, end),
    (at) => isYoung && at >= unreadFrom && !channel?.deferral.aheadCount,
  )
  const isWanted = (at: number): boolean =>
    (!isYoung || stateOf(at) === DEFERRED) &&
    channel?.admin.isPending(at) !== false &&
    !removals.isOmitted(at)
  const matcher = new Matcher(after.filter)
  const backlog = { messages: 0, bytes: 0, unreadBytes: 0 }
  const isComplete = yield* readEach(log, sequences, isWanted, isLate, (frame, at) => {
    left -= 1
    const state = stateOf(at)
    if (state === DEAD_LETTERING || skips(matcher, frame)) return
    const nowMs = clock.wallMs()
    isYoung ||= goesByAge && !isOver(frame.bytes, frame.start, ttlOf(after), nowMs, 0, clock)
    const delayMs = state === DEFERRED ? Math.max(window!.deadlineOf(at) - clock.now(), 0) : 0
    // A replayed message that expires gets no dead letter.
    const isHistory = channel?.admin.history.has(at) === true
    const fateUnder = (values: ChannelValues): 'delivered' | 'dead letter' | 'lost' => {
      if (!hasExpired(values, frame, nowMs + delayMs, clock)) return 'delivered'
      return values.whenExpired === 'dead_letter' && !isHistory ? 'dead letter' : 'lost'
    }
    const [oldFate, fate] = [fateUnder(before), fateUnder(after)]
    if (fate === 'lost' && oldFate !== 'lost') result.ttl.count += 1
    if (fate === 'dead letter' && oldFate === 'delivered') result.deadLettered += 1
    const isDeferred = state === DEFERRED || (state === SETTLED && frame.dueMs > nowMs)
    if (fate === 'lost' || isDeferred || state === IN_FLIGHT) return
    backlog.messages += 1
    backlog[at < unreadFrom ? 'bytes' : 'unreadBytes'] += frameBytesAt(frame.bytes, frame.start)
  })

  const unchecked = isComplete ? 0 : Math.max(left, 1)
  if (checksTtl) result.ttl.unchecked = unchecked
  if (!checksDepth) return result
  // Unread messages count with the headers of their batches.
  if (after.maxDepth.bytes < Infinity && after.filter.length === 0 && isComplete)
    backlog.unreadBytes = new UnreadBytes(log, channel?.view()).countAll(unreadFrom, end)
  const bytes = backlog.bytes + backlog.unreadBytes
  const excessShare = bytes > after.maxDepth.bytes ? 1 - after.maxDepth.bytes / bytes : 0
  result.maxDepth.count = Math.max(
    backlog.messages - after.maxDepth.messages,
    Math.ceil(backlog.messages * excessShare),
  )
  result.maxDepth.unchecked = unchecked
  return result
}

function noCount(): Count {
  return { count: 0, unchecked: 0 }
}

function hasExpired(values: ChannelValues, frame: FoundFrame, atMs: number, clock: Clock): boolean {
  if (values.ttl === 'off') return false
  const { bytes, start, hasHeaders, dueMs } = frame
  const ttlMs = Math.min(ttlOf(values), hasHeaders ? ownTtlAt(bytes, start) : Infinity)
  return isOver(bytes, start, ttlMs, atMs, dueMs, clock)
}

type RetainingPart = PartState & { readonly cleaner: LogCleaner }

/**
 * How many finished messages the earlier `retain_for` and `retain_bytes` keep, and each new value
 * would not. Whole segments are deleted, so some of those would last a little longer.
 */
export function* countHistoryDiscards(
  part: RetainingPart,
  before: TopicValues,
  after: TopicValues,
  counting: Counting,
): Steps<{ retainFor: Count; retainBytes: Count }> {
  const result = { retainFor: noCount(), retainBytes: noCount() }
  if (before.retainForMs === 0 || !part.traits.appliesTopicSettings) return result
  const durable = [...part.channels.values()].filter(({ isEphemeral }) => !isEphemeral)
  const end = durable.reduce((min, { cursor }) => Math.min(min, cursor), part.releasedSequence)
  const nowMs = counting.clock.wallMs()
  function* startByAge({ retainForMs }: TopicValues): Steps<number> {
    if (retainForMs === 0) return end
    return Math.min(end, yield* part.log.findPublished(nowMs - retainForMs))
  }
  const from = Math.max(yield* startByAge(before), startBySize(part, before, end))
  const byAge = after.retainForMs < before.retainForMs ? yield* startByAge(after) : from
  result.retainFor = yield* countFinished(part, durable, from, byAge, counting)
  const bySize = startBySize(part, after, end)
  result.retainBytes = yield* countFinished(part, durable, Math.max(from, byAge), bySize, counting)
  return result
}

/** The end of the segments that `retain_bytes` deletes. It follows `Retention`. */
function startBySize(
  { log, cleaner }: RetainingPart,
  { retainBytes }: TopicValues,
  end: number,
): number {
  let bytes = 0
  for (const segment of retainBytes === 0 ? [] : [...log.segmentsBelow(end)].toReversed()) {
    if (!cleaner.isBacklog(segment)) bytes += segment.bytes
    if (bytes > retainBytes) return segment.endSequence
  }
  return log.firstSequence
}

/** The messages of a range behind all cursors that no channel needs any more. */
function* countFinished(
  { log }: PartState,
  channels: readonly ChannelLog[],
  from: number,
  to: number,
  { isLate }: Counting,
): Steps<Count> {
  if (to <= from) return noCount()
  const total = log.countBetween(from, to)
  const needing = channels.filter(({ usage }) => usage.countUnsettled(from, to) > 0)
  if (needing.length === 0) return { count: total, unchecked: 0 }
  let count = 0
  let checked = 0
  for (const at of existingIn(log, from, to)) {
    if (!needing.some(({ admin }) => admin.isPending(at))) count += 1
    if (++checked % STEP !== 0) continue
    yield
    if (isLate()) return { count, unchecked: total - checked }
  }
  return { count, unchecked: 0 }
}
