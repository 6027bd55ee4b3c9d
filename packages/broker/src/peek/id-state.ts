import { MOVED_FROM } from '../dedupe/intent.ts'
import type { TopicPart } from '../topic/part.ts'
import { frameOf, messageIdOf } from '../history/stored-message.ts'

/** What one log with `track_ids` knows of a publish id. */
export interface IdState {
  /** The id of the pending message, or else of the latest within `dedupe_for`. */
  readonly holder: string | undefined
  readonly isPending: boolean
  readonly isRunning: boolean
  /** Whether a replaced message is still running, for which any replacement must wait. */
  readonly hasReplacedRun: boolean
  /** Set if a publish with the token is stored here: what that has superseded in other partitions. */
  readonly applied: readonly string[] | undefined
}

/**
 * Undefined if the log knows neither the id nor the token. The answer may rest on messages that are
 * not acknowledged yet.
 *
 * @param id in canonical form.
 * @throws if a read fails or has failed, so that the answer is unknown.
 */
export function idStateIn(part: TopicPart, id: Buffer, token?: Buffer): IdState | undefined {
  const { intake } = part
  const { tracked } = intake
  if (tracked === undefined) return undefined
  const { pending } = tracked
  if (pending.error !== undefined) throw pending.error
  const applied = token === undefined ? 0 : tracked.findApplied(id, token)
  // Only a committed message can be read.
  if (applied >= part.log.committedSequence && applied > 0) part.commit()
  const [sequence = 0] = pending.findAll(id, 0, id.length)
  const holder = sequence || intake.findRecent(id)
  if (holder === 0 && applied === 0) return undefined
  return {
    holder: holder > 0 ? messageIdOf(part, holder) : undefined,
    isPending: sequence > 0,
    isRunning: sequence > 0 && pending.isRunning(sequence),
    hasReplacedRun: pending.replacedRuns.find(pending.table.hash).length > 0,
    applied: applied > 0 ? movedFromOf(part, applied) : undefined,
  }
}

/** Whether a message still has a publish id, under any key. @throws as {@link idStateIn} does. */
export function holdsId(part: TopicPart, id: Buffer, messageId: string): boolean {
  const pending = part.intake.tracked?.pending
  if (pending === undefined) return false
  if (pending.error !== undefined) throw pending.error
  const found = pending.findAll(id, 0, id.length)
  const holders = found.length > 0 ? found : part.intake.findAllRecent(id)
  return holders.some((sequence) => messageIdOf(part, sequence) === messageId)
}

function movedFromOf(part: TopicPart, sequence: number): string[] {
  const frame = frameOf(part, sequence)
  if (frame?.hasHeaders !== true || !MOVED_FROM.findInFrame(frame.bytes, frame.start)) return []
  return frame.bytes.toString('latin1', MOVED_FROM.start, MOVED_FROM.end).split(',')
}
