// With `track_ids`, emptying frees the ids of the messages that it discards, as cancelling each
// would. Otherwise publishing them again would be a duplicate of messages that were never handled.

import type { Intake } from './intake.ts'
import { PublishFailure, whenStored } from '../log/outcomes.ts'
import type { TrackedPart } from '../dedupe/pending-ids.ts'

/** Each cancellation takes time and disk space, and emptying is often meant to free the latter. */
export const MAX_RECORDED = 20_000

interface EmptiedPart extends TrackedPart {
  readonly intake: Intake
}

/** Calls `empty`, and frees the ids of the messages that were waiting before and are gone after. */
export function emptyAndReleaseIds(part: EmptiedPart, empty: () => void): void {
  const { intake } = part
  const pending = intake.tracked?.pending
  // A handler that is running continues, so its id must keep a second run from starting beside it.
  const waiting = pending
    ?.pendingAmong(intake.recentSequences())
    .filter((sequence) => !pending.isRunning(sequence))
  empty()
  if (pending === undefined || waiting === undefined) return
  const kept = new Set(pending.pendingAmong(waiting))
  const gone = waiting.filter((sequence) => !kept.has(sequence))
  for (const sequence of gone) intake.releaseIdUntilRestart(sequence)
  if (gone.length > MAX_RECORDED) warn(part, `only the latest ${MAX_RECORDED} are recorded`)
  void record(part, gone.slice(-MAX_RECORDED))
}

/**
 * Frees ids only if the topic has no other durable channel. That one may have handled the messages,
 * and a repeated publish would reach it again.
 */
export function emptyChannelAndReleaseIds(
  part: EmptiedPart,
  channel: { readonly name: string },
  empty: () => void,
): void {
  const isAlone = [...part.channels.values()].every(
    ({ name, isEphemeral }) => name === channel.name || (isEphemeral && !part.isEphemeral),
  )
  if (isAlone) emptyAndReleaseIds(part, empty)
  else empty()
}

/** Appends the cancellations that keep the ids free after a restart. */
async function record(part: EmptiedPart, sequences: readonly number[]): Promise<void> {
  const { intake, log } = part
  const from = log.endSequence
  try {
    for (const sequence of sequences) intake.releaseId(sequence)
  } catch (error) {
    if (!(error instanceof PublishFailure)) throw error
    warn(part, error.message)
  }
  const end = log.endSequence
  if (end === from) return
  try {
    await whenStored(intake, from, end)
  } catch (error) {
    if (!(error instanceof PublishFailure)) throw error
    warn(part, error.message)
    return
  }
  // They would count in the depth of a topic that is paused or has no channel.
  if (end <= part.releasedSequence || part.kind !== 'own' || part.isExiting) return
  log.holes.add(Math.max(from, part.releasedSequence), end)
  part.moves.whenSynced(() => part.saver.saveState())
}

function warn({ logger }: EmptiedPart, cause: string): void {
  logger.warn(
    `a restart within dedupe_for would make the ids of emptied messages duplicates again - ${cause}`,
  )
}
