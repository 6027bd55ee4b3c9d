// Counts the messages that a filter would skip, before a channel gets that filter or is moved.

import { type ChannelName, frameBytesAt } from '@tsq/protocol'

import type { Steps } from '../base/steps.ts'
import { Matcher } from '../channel/filter/matcher.ts'
import type { PartSet, PartState } from '../part/part-state.ts'
import type { SettingOverrides } from '../settings/overrides.ts'
import { coversFilter, type Filter } from '../settings/values/filter.ts'
import type { Clock } from '../time/clock.ts'
import { deadlineOn, existingIn, pendingIn, readEach, skips, until } from './counting.ts'
import type { ResolvedPosition } from './positions.ts'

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
  isLate = deadlineOn(clock),
): Steps<FilterPreview> {
  const preview = { waiting: 0, skipped: 0, unchecked: 0 }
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
    const from = start.sequenceIn(part)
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

/** What a search for a message that a filter matches has found. */
export interface FilterTrial {
  /** How many stored messages were read. The search ends at the first match. */
  checked: number
  hasMatch: boolean
}

/** Looks for a stored message that the filter matches, whether that is finished or not. */
export function* tryFilter(
  { parts }: PartSet,
  filter: Filter,
  isLate: () => boolean,
): Steps<FilterTrial> {
  const trial = { checked: 0, hasMatch: false }
  const matcher = new Matcher(filter)
  for (const { log, removals } of parts) {
    const stored = until(existingIn(log, 0, log.committedSequence), () => trial.hasMatch)
    const isMessage = (at: number): boolean => !removals.isOmitted(at)
    yield* readEach(log, stored, isMessage, isLate, ({ bytes, start, hasHeaders }) => {
      trial.checked += 1
      trial.hasMatch = matcher.matches(bytes, start, hasHeaders)
    })
  }
  return trial
}
