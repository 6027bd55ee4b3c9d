import type { CallKey } from '../../dedupe/call-keys.ts'
import { type Change, encodeChange } from '../../dedupe/change-records.ts'
import { PublishFailure, whenStored } from '../../log/outcomes.ts'
import type { PartCore } from './core.ts'

/**
 * With `track_ids`, appends the record of a change to the message `sequence`, and returns the
 * record's sequence number. Returns undefined if the log takes no record. A refusal is no error,
 * because a full disk must not prevent the change.
 */
export function recordChange(
  { intake }: PartCore,
  sequence: number,
  change: Change,
  call: CallKey | undefined,
): number | undefined {
  if (intake.tracked === undefined) return undefined
  return unlessRefused(() => intake.appendRecord(encodeChange(sequence, change, call), call))
}

/** Returns undefined if an append is refused. */
export function unlessRefused(append: () => number | undefined): number | undefined {
  try {
    return append()
  } catch (error) {
    if (!(error instanceof PublishFailure)) throw error
    return undefined
  }
}

/**
 * Resolves to whether a record is enough to make its change durable. It is not if its write has
 * failed, or if the topic has been paused meanwhile, since emptying the topic would then drop it.
 */
export async function isSufficient(part: PartCore, record: number): Promise<boolean> {
  const isStored = await whenStored(part.intake, record, record + 1).then(
    () => true,
    () => false,
  )
  return isStored && record < part.releasedSequence && part.log.exists(record)
}
