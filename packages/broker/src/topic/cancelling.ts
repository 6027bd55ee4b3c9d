import { checkedSequenceOf, sequenceOf } from '../history/positions.ts'
import { type CancelCall, cancelIn, type Cancelled, freeId } from './part/cancellation.ts'
import type { Topic } from './topic.ts'

/**
 * Removes a message from every channel in which it is waiting. The channels change before the call
 * returns, and the promise resolves once the removal is durable. Resolves to undefined if there is
 * no such message, or if every channel's filter has skipped the message.
 *
 * @throws {NotDurable}, or the error of a read, in which case nothing has changed.
 */
export async function cancelMessage(
  topic: Topic,
  id: string,
  isDryRun = false,
  call?: CancelCall,
): Promise<Cancelled | undefined> {
  for (const owner of topic.parts) {
    const sequence = checkedSequenceOf(owner, id)
    if (sequence === undefined) continue
    const { log, intake } = owner
    if (!isDryRun) owner.durability.check(call !== undefined)
    // Commit this turn's publishes first. They precede the cancellation's record in the log, and
    // may replace the message or release it to the channels.
    if (intake.deduplicates) intake.commitPublishes()
    return sequence >= log.firstSequence && log.exists(sequence)
      ? cancelIn(owner, sequence, isDryRun, call)
      : undefined
  }
  return undefined
}

/**
 * With `track_ids`, frees the id of a message whose dead letter was dropped, as a cancellation
 * would. The id stays taken if a message with the id is pending, or if a later message has used the
 * id.
 *
 * @param publishId in canonical form.
 * @throws {NotDurable}
 */
export async function releaseDeadId(
  topic: Topic,
  messageId: string,
  publishId: Buffer,
): Promise<void> {
  for (const owner of topic.parts) {
    const { intake } = owner
    const sequence = sequenceOf(owner, messageId)
    const pending = intake.tracked?.pending
    if (sequence === undefined || pending === undefined || pending.error !== undefined) continue
    // Where ids count within a key, a pending message under another key does not keep this
    // message's id taken.
    const all = intake.findAllRecent(publishId)
    const isOneOfSeveral = all.length > 1 && all.includes(sequence)
    if (!isOneOfSeveral && pending.find(publishId, 0, publishId.length) > 0) return
    // `recent` may be lower than `sequence`, because a returned dead letter is a later message than
    // its original in the deduplication window.
    const recent = isOneOfSeveral ? sequence : intake.findRecent(publishId)
    if (recent === 0 || recent > sequence) continue
    owner.durability.check()
    await freeId(owner, recent)
  }
}
