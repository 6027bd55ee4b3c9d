import type { ChannelName } from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import { OWN_DELAY } from '../channel/operations/promotions.ts'
import { callKeyOf } from '../dedupe/call-keys.ts'
import type { Promotion } from '../dedupe/change-records.ts'
import { checkedSequenceOf } from '../history/positions.ts'
import { confirmChannels } from './part/confirming.ts'
import type { TopicPart } from './part.ts'
import { isSufficient, recordChange } from './part/recording.ts'
import type { Topic } from './topic.ts'

/**
 * Ends the delay of a message in one channel, or in all. The channels change before the call
 * returns. Resolves, once that is durable, to the channels in which the message was deferred.
 *
 * @param token lets `repeatOf` recognize a repetition of this call.
 * @returns `withheld` if no channel has the message yet, because the topic is paused or has none;
 * undefined if there is no such message.
 * @throws {NotDurable}
 */
export async function promoteMessage(
  topic: Topic,
  id: string,
  only?: ChannelName,
  token?: string,
): Promise<readonly ChannelName[] | 'withheld' | undefined> {
  for (const owner of topic.parts) {
    const sequence = checkedSequenceOf(owner, id)
    if (sequence === undefined) continue
    if (sequence < owner.log.firstSequence || !owner.log.exists(sequence)) return undefined
    if (sequence >= owner.releasedSequence) return 'withheld'
    owner.durability.check(token !== undefined)
    const channels: ChannelLog[] = []
    const delays: Promotion[] = []
    for (const channel of owner.channels.values()) {
      const { name, admin } = channel
      const delay = (only ?? name) === name ? admin.promote(sequence) : undefined
      if (delay === undefined) continue
      channels.push(channel)
      delays.push({ channel: name, ...delay })
    }
    await confirm(owner, sequence, channels, delays, token)
    return channels.map(({ name }) => name)
  }
  return undefined
}

/** Records a promotion, and resolves once it is durable: by the record if possible, else by the checkpoints. */
async function confirm(
  owner: TopicPart,
  sequence: number,
  channels: readonly ChannelLog[],
  delays: readonly Promotion[],
  token: string | undefined,
): Promise<void> {
  const change = { kind: 'promoted', delays } as const
  const record =
    delays.length > 0 ? recordChange(owner, sequence, change, callKeyOf(token)) : undefined
  if (record === undefined) return confirmChannels(owner, channels)
  // The last checkpoint may be older than the delay of a retry, and would then show no delay that
  // the record could end. A message's own delay is in the log.
  const areOwnDelays = delays.every(({ dueMs }) => dueMs === OWN_DELAY)
  if (!areOwnDelays || owner.isWithholding) {
    await Promise.all([isSufficient(owner, record), confirmChannels(owner, channels)])
    return
  }
  for (const channel of channels) owner.recorded.keepUntilSaved(channel, record)
  if (!(await isSufficient(owner, record))) await confirmChannels(owner, channels)
}
