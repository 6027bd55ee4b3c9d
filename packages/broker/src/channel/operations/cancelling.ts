import type { ChannelName } from '@tsq/protocol'

import { checkedSequenceOf } from '../../history/positions.ts'
import { isForAnother, singleChannelMarkerOf } from '../../log/single-channel.ts'
import type { TopicPart } from '../../topic/part.ts'
import type { Topic } from '../../topic/topic.ts'
import { isWaiting } from './dropping.ts'
import type { AdministeredChannel } from '../interfaces.ts'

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
  const channels: AdministeredChannel[] = [...owner.channels.values()].filter(
    ({ name }) => !isForAnother(due, singleChannelMarkerOf(name)),
  )
  if (sequence >= owner.releasedSequence) {
    if (!isDryRun) await new Promise<void>((resolve) => owner.dropUnreleased(sequence, resolve))
    return { cancelled: channels.map(({ name }) => name), late: [] }
  }
  const cancelled = channels.filter((channel) =>
    isDryRun
      ? isWaiting(channel.view().window, sequence, due !== 0)
      : channel.admin.take([sequence], false).length > 0,
  )
  const late = channels.filter((channel) => !cancelled.includes(channel))
  const changed = isDryRun ? [] : cancelled
  await Promise.all(
    changed.map(
      (channel) => new Promise<void>((resolve) => channel.checkpoints.onceDurable(resolve)),
    ),
  )
  return { cancelled: cancelled.map(({ name }) => name), late: late.map(({ name }) => name) }
}
