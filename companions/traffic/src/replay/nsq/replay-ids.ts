// nsqd drops a message whose id it knows, so a replay must not send an id that an earlier one has sent.

import { randomBytes } from 'node:crypto'

import { suffixedId } from '@tsq/daemon'

import type { RecordedMessage } from '../../record/messages.ts'

const TAG_BYTES = 4

/** What sets the ids of a replay apart. With neither field, its first round has the recorded ids. */
export interface ReplayIds {
  /** From those of other replays of the recording. */
  readonly tag?: string | undefined
  /** From those of another topic that is renamed to the same one. */
  readonly namesTopics?: boolean
}

export function newReplayTag(): string {
  return randomBytes(TAG_BYTES).toString('hex')
}

/**
 * Gives messages the ids that they have in this replay. A new id depends only on the recorded one and the
 * other arguments, so duplicates in the recording stay duplicates, and a cancellation still finds its job.
 *
 * @param round counted from 1.
 * @param formerTopic the recorded topic, if the messages go to another.
 */
export function withReplayIds(
  messages: readonly RecordedMessage[],
  { tag, namesTopics = false }: ReplayIds,
  round: number,
  formerTopic: string | undefined,
): readonly RecordedMessage[] {
  const parts = [namesTopics ? formerTopic : undefined, tag, round > 1 ? round : undefined]
  const suffix = parts.filter((part) => part !== undefined).join('~')
  if (suffix === '') return messages
  return messages.map((message) => {
    const id = message.headers?.['##id']
    if (typeof id !== 'string') return message
    return { ...message, headers: { ...message.headers, '##id': suffixedId(id, suffix) } }
  })
}
