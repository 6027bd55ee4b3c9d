// Counts the messages that a filter would skip, before a channel gets that filter or is moved.

import { type ChannelName, frameBytesAt } from '@tsq/protocol'

import type { Steps } from '../base/steps.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { isAddressed } from '../channel/filter/channel-filter.ts'
import { Matcher } from '../channel/filter/matcher.ts'
import { unsettledBelow } from '../channel/filter/unsettled.ts'
import { type FoundFrame, LogReader } from '../log/reading/log-reader.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { PartSet, PartState } from '../part/part-state.ts'
import type { SettingOverrides } from '../settings/overrides.ts'
import { coversFilter, type Filter } from '../settings/values/filter.ts'
import type { Clock } from '../time/clock.ts'
import type { ResolvedPosition } from './positions.ts'

/** A count ends after this long, so that no request times out, not even one between nodes. */
export const MAX_COUNT_MS = 2_000
/** How many messages are looked at per step. */
const STEP = 4_096
/** A message that is further ahead than this is looked up in the segment's index. */
const MAX_SCANNED_GAP = 1_024

/** What a new filter would do to a channel's unfinished messages. One in flight would lose its retries. */
export interface FilterPreview {
  waiting: number
  skipped: number
  /** How many of them could not be read in time. Any of those may be skipped too. */
  unchecked: number
}

/** It includes the messages that a paused topic has yet to release. */
export function* previewFilter(
  { parts }: PartSet,
  name: ChannelName,
  filter: Filter,
  clock: Clock,
): Steps<FilterPreview> {
  const preview = { waiting: 0, skipped: 0, unchecked: 0 }
  const isLate = deadlineOn(clock)
  const next = new Matcher(filter)
  for (const part of parts) {
    const channel = part.channels.get(name)
    if (channel === undefined) continue
    const { log, releasedSequence } = part
    const end = log.committedSequence
    let left = channel.pendingCount + log.countBetween(releasedSequence, end)
    if (coversFilter(filter, channel.settings.filter)) {
      preview.waiting += left
      continue
    }
    const current = new Matcher(channel.settings.filter)
    const { admin } = channel
    const isWaiting = (at: number): boolean => admin.isPending(at) && !part.removals.isOmitted(at)
    const isComplete = yield* readEach(log, pendingIn(channel, end), isWaiting, isLate, (frame) => {
      left -= 1
      if (skips(current, frame)) return
      preview.waiting += 1
      if (skips(next, frame)) preview.skipped += 1
    })
    if (isComplete) continue
    preview.waiting += Math.max(left, 0)
    preview.unchecked += Math.max(left, 0)
  }
  return preview
}

export interface Unmatched {
  readonly messages: number
  /** The size of the other messages; undefined if some could not be read. */
  readonly matchingBytes: number | undefined
}

/**
 * For each part, what the channel's filter would skip of the messages from `start` on. Messages that
 * cannot be read in time count as matching.
 *
 * @param overrides the settings of a channel that is about to be created.
 */
export function* countUnmatched(
  { own, parts }: PartSet,
  name: ChannelName,
  start: ResolvedPosition,
  clock: Clock,
  overrides?: SettingOverrides,
): Steps<Map<PartState, Unmatched>> {
  const { filter } = own.settings.forChannel(name, overrides)
  const result = new Map<PartState, Unmatched>()
  const isLate = deadlineOn(clock)
  const matcher = new Matcher(filter)
  for (const part of filter.length === 0 ? [] : parts) {
    const { log, removals, reachableSequence: end } = part
    log.addGapsToHoles()
    const source = start.sourceChannel && part.channels.get(start.sourceChannel)
    const from = start.resumedIn(part) ?? start.sequenceIn(part)
    const sequences = source === undefined ? existingIn(log, from, end) : pendingIn(source, end)
    const isReplayed = (at: number): boolean =>
      !removals.isOmitted(at) && source?.admin.isPending(at) !== false
    let messages = 0
    let bytes = 0
    const isComplete = yield* readEach(log, sequences, isReplayed, isLate, (frame) => {
      if (skips(matcher, frame)) messages += 1
      else bytes += frameBytesAt(frame.bytes, frame.start)
    })
    result.set(part, { messages, matchingBytes: isComplete ? bytes : undefined })
  }
  return result
}

function deadlineOn(clock: Clock): () => boolean {
  const endMs = clock.now() + MAX_COUNT_MS
  return () => clock.now() >= endMs
}

function skips(matcher: Matcher, { bytes, start, hasHeaders, dueMs }: FoundFrame): boolean {
  return !isAddressed(dueMs) && !matcher.matches(bytes, start, hasHeaders)
}

/** A superset of a channel's pending messages below `end`, ascending. */
function* pendingIn(channel: ChannelLog, end: number): Iterable<number> {
  const { log, window } = channel.view()
  const { cursor } = window
  yield* unsettledBelow(window, cursor)
  yield* existingIn(log, cursor, end)
}

function* existingIn(
  { holes, firstSequence }: TopicLog,
  from: number,
  to: number,
): Iterable<number> {
  for (let at = holes.skip(Math.max(from, firstSequence)); at < to; at = holes.skip(at + 1))
    yield at
}

/** Visits the wanted messages. Returns false if it ran out of time, or could not read one. */
function* readEach(
  log: TopicLog,
  sequences: Iterable<number>,
  isWanted: (sequence: number) => boolean,
  isLate: () => boolean,
  visit: (frame: FoundFrame) => void,
): Steps<boolean> {
  const reader = new LogReader(log, Infinity)
  let lastRead = 0
  let scans = 0
  let work = 0
  for (const sequence of sequences) {
    if (work >= STEP || reader.isPauseDue || reader.scans > scans + 2) {
      reader.beforePause()
      yield
      if (isLate() || log.isClosed) return false
      work = 0
      scans = reader.scans
    }
    work += 1
    if (!isWanted(sequence)) continue
    // The scanner reads everything in between.
    if (sequence > lastRead + MAX_SCANNED_GAP) reader.resetScanner()
    else work += (sequence - lastRead) >> 2
    lastRead = sequence
    const found = reader.find(sequence)
    if (found.kind === 'frame') visit(found)
    else if (found.error !== undefined) return false
  }
  return true
}
