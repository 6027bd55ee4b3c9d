import type { ChannelName } from '@tsq/protocol'

import { checkedSequenceOf, sequenceOf } from '../history/positions.ts'
import { isForAnother, singleChannelMarkerOf } from '../log/single-channel.ts'
import { PublishFailure, whenStored } from '../log/outcomes.ts'
import type { TopicPart } from './part.ts'
import type { Topic } from './topic.ts'
import { isWaiting } from '../channel/operations/dropping.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { recordUnreleased } from '../part/unreleased-records.ts'

export interface Cancelled {
  /** The channels that will not deliver or redeliver it. */
  readonly cancelled: readonly ChannelName[]
  /** The channels that have already settled it, or have it in flight. */
  readonly late: readonly ChannelName[]
}

/**
 * Removes a message from every channel in which it is waiting. Resolves once the removal would survive a crash, or to
 * undefined if there is no such message.
 */
export async function cancelMessage(
  topic: Topic,
  id: string,
  isDryRun = false,
): Promise<Cancelled | undefined> {
  for (const owner of topic.parts) {
    const sequence = checkedSequenceOf(owner, id)
    if (sequence === undefined) continue
    const { log } = owner
    return sequence >= log.firstSequence && log.exists(sequence)
      ? cancel(owner, sequence, isDryRun)
      : undefined
  }
  return undefined
}

async function cancel(owner: TopicPart, sequence: number, isDryRun: boolean): Promise<Cancelled> {
  let due = 0
  owner.log.forEachDeferred(sequence, (_, dueMs) => (due = dueMs), sequence + 1)
  const channels = [...owner.channels.values()].filter(
    ({ name }) => !isForAnother(due, singleChannelMarkerOf(name)),
  )
  if (sequence >= owner.releasedSequence) {
    if (!isDryRun) {
      recordUnreleased(owner, [sequence], 'cancelled')
      const dropped = new Promise<void>((resolve) => owner.dropUnreleased(sequence, resolve))
      // It may be the only record of a replacement, until the channels are saved.
      const replaced = owner.intake.tracked === undefined ? [] : channels
      await Promise.all([dropped, saved(owner, replaced), releaseId(owner, sequence)])
    }
    return { cancelled: channels.map(({ name }) => name), late: [] }
  }
  const cancelled = channels.filter((channel) =>
    isDryRun
      ? isWaiting(channel.view().window, sequence, due !== 0)
      : channel.admin.cancel([sequence]),
  )
  const late = channels.filter((channel) => !cancelled.includes(channel))
  const changed = isDryRun ? [] : cancelled
  const isGone =
    changed.length > 0 && late.every((one) => one.isEphemeral || !one.admin.isPending(sequence))
  await Promise.all([saved(owner, changed), isGone ? releaseId(owner, sequence) : undefined])
  return { cancelled: cancelled.map(({ name }) => name), late: late.map(({ name }) => name) }
}

/**
 * With `track_ids`, frees the id of a message whose dead letter was dropped, as a cancellation
 * would. The id stays taken if it is pending, or if a later message has used it.
 *
 * @param publishId in canonical form.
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
    if (pending.find(publishId, 0, publishId.length) > 0) return
    // A returned dead letter is a later message than the one in the deduplication window.
    const recent = intake.findRecent(publishId)
    if (recent > 0 && recent <= sequence) await releaseId(owner, recent)
  }
}

function saved(owner: TopicPart, channels: readonly ChannelLog[]): Promise<unknown> {
  const all = channels.map(
    (channel) => new Promise<void>((resolve) => channel.checkpoints.onceDurable(resolve)),
  )
  // An application cancels its jobs while a user waits.
  if (owner.intake.tracked !== undefined)
    for (const channel of channels) owner.channelAwaitsSave(channel)
  return Promise.all(all)
}

/**
 * Otherwise the next publish with its id would be discarded as a duplicate. A full disk must not
 * prevent a cancellation.
 */
async function releaseId(owner: TopicPart, sequence: number): Promise<void> {
  try {
    const cancellation = owner.intake.releaseId(sequence)
    if (cancellation === undefined) return
    await whenStored(owner.intake, cancellation, cancellation + 1)
    // It would count in the depth of a topic that is paused or has no channel. The window is restored from dropped messages too.
    if (cancellation >= owner.releasedSequence && owner.kind === 'own' && !owner.isExiting)
      owner.dropUnreleased(cancellation, () => {})
  } catch (error) {
    if (!(error instanceof PublishFailure)) throw error
    owner.logger.warn(
      `a restart within dedupe_for would make the id of a cancelled message a duplicate again - ${error.message}`,
    )
  }
}
