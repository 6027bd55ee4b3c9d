import type { ChannelName } from '@tsq/protocol'

import { checkedSequenceOf } from '../history/positions.ts'
import { confirmChannels } from './confirming.ts'
import type { Topic } from './topic.ts'

/**
 * Ends the delay of a message in one channel, or in all. Resolves, once that is durable,
 * to the channels in which it was deferred.
 *
 * @returns `withheld` if no channel has the message yet, because the topic is paused or has none;
 * undefined if there is no such message.
 * @throws {NotDurable}
 */
export async function promoteMessage(
  topic: Topic,
  id: string,
  only?: ChannelName,
): Promise<readonly ChannelName[] | 'withheld' | undefined> {
  for (const owner of topic.parts) {
    const sequence = checkedSequenceOf(owner, id)
    if (sequence === undefined) continue
    if (sequence < owner.log.firstSequence || !owner.log.exists(sequence)) return undefined
    if (sequence >= owner.releasedSequence) return 'withheld'
    owner.durability.check()
    const promoted = [...owner.channels.values()].filter(
      ({ name, admin }) => (only ?? name) === name && admin.promote(sequence),
    )
    await confirmChannels(owner, promoted)
    return promoted.map(({ name }) => name)
  }
  return undefined
}
