// Reads stored messages in steps and within a time limit, to count what an operator's request would do.

import type { Steps } from '../base/steps.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { isAddressed } from '../channel/filter/channel-filter.ts'
import type { Matcher } from '../channel/filter/matcher.ts'
import { unsettledBelow } from '../channel/filter/unsettled.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Clock } from '../time/clock.ts'

/** A count ends after this long, so that no request times out, not even one between nodes. */
export const MAX_COUNT_MS = 2_000
/** How many messages are looked at per step. */
export const STEP = 4_096
/** A message that is further ahead than this is looked up in the segment's index. */
const MAX_SCANNED_GAP = 1_024

export function deadlineOn(clock: Clock): () => boolean {
  const endMs = clock.now() + MAX_COUNT_MS
  return () => clock.now() >= endMs
}

export function skips(matcher: Matcher, { bytes, start, hasHeaders, dueMs }: FoundFrame): boolean {
  return !isAddressed(dueMs) && !matcher.matches(bytes, start, hasHeaders)
}

/** A superset of a channel's pending messages below `end`, ascending. */
export function* pendingIn(channel: ChannelLog, end: number): Iterable<number> {
  const { log, window } = channel.view()
  const { cursor } = window
  yield* unsettledBelow(window, cursor)
  yield* existingIn(log, cursor, end)
}

export function* existingIn(
  { holes, firstSequence }: TopicLog,
  from: number,
  to: number,
): Iterable<number> {
  for (let at = holes.skip(Math.max(from, firstSequence)); at < to; at = holes.skip(at + 1))
    yield at
}

/** The sequence numbers before the first for which `isEnd` is true. */
export function* until(
  sequences: Iterable<number>,
  isEnd: (sequence: number) => boolean,
): Iterable<number> {
  for (const sequence of sequences) {
    if (isEnd(sequence)) return
    yield sequence
  }
}

/** Visits the wanted messages. Returns false if it ran out of time, or could not read one. */
export function* readEach(
  log: TopicLog,
  sequences: Iterable<number>,
  isWanted: (sequence: number) => boolean,
  isLate: () => boolean,
  visit: (frame: FoundFrame, sequence: number) => void,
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
    if (found.kind === 'frame') visit(found, sequence)
    else if (found.error !== undefined) return false
  }
  return true
}
