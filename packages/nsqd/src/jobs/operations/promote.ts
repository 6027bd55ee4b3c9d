import { type KeptId, promoteMessage, type Topic } from '@tsq/broker'
import type { ChannelName, JobAnswer, PromoteCall } from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import type { JobHost } from '../host.ts'
import { targetOf, tokenOf } from '../node-call.ts'
import { find, settle } from './find.ts'
import { done } from './job-view.ts'
import { checkNotMoving, messageIdsOf } from './message-ids.ts'
import { once } from './repeats.ts'

interface Promotion {
  readonly messageId: string | undefined
  /** The channels in which the message was deferred. */
  readonly channels: readonly string[]
}

export function promote(host: JobHost, topic: Topic, call: PromoteCall): Promise<JobAnswer> {
  const channel = call.channel as ChannelName | undefined
  const token = tokenOf(call)
  const attempt = async (): Promise<JobAnswer | undefined> => {
    const result = await promoteMessages(host, topic, targetOf(call), channel, token)
    if (result !== undefined && result.channels.length > 0) return promoted(result)
    const found = await find(host, topic, call)
    const { state, due, children } = found.job ?? {}
    if (state === 'delayed' && due === undefined && children !== undefined) {
      const detail = `the job runs once its children have ended, as ${children.ended} of ${children.total} have; promote or cancel those`
      throw new CallError(409, 'WAITS_FOR_CHILDREN', detail)
    }
    return state === 'delayed' ? undefined : found
  }
  return once(
    host,
    topic,
    token,
    () => settle(host, attempt),
    ({ messageId }) => promoted({ messageId, channels: channel === undefined ? [] : [channel] }),
  )
}

function promoted({ messageId, channels }: Promotion): JobAnswer {
  return done('promoted', { message_id: messageId, channels })
}

/**
 * Makes the deferred messages with an id due now, and resolves once that is durable. Resolves to
 * undefined if there is no such message.
 *
 * @throws {CallError}, or {@link NotDurable}.
 */
async function promoteMessages(
  host: Pick<JobHost, 'replication'>,
  topic: Topic,
  target: KeptId,
  only: ChannelName | undefined,
  token?: string,
): Promise<Promotion | undefined> {
  const ids = messageIdsOf(topic, target)
  checkNotMoving(host, topic, ids)
  // Unlike a pause, a suspension ends by itself, so the caller should try again.
  const isSuspended = topic.parts.some(({ fanout }) => fanout.isSuspended && !fanout.isPaused)
  const outcomes = await Promise.all(ids.map((id) => promoteMessage(topic, id, only, token)))
  const found = outcomes.filter((one) => typeof one === 'object')
  const at = outcomes.findIndex((one) => typeof one === 'object' && one.length > 0)
  if (found.length > 0) return { messageId: ids[Math.max(at, 0)], channels: found.flat() }
  if (!outcomes.includes('withheld')) return undefined
  if (isSuspended) {
    const detail = `topic ${topic.name} is still asking the other nodes for its channels`
    throw new CallError(503, 'INCOMPLETE', detail)
  }
  const detail = `no channel has the message yet, because topic ${topic.name} is paused or has no channel`
  throw new CallError(409, 'MESSAGE_WITHHELD', detail)
}
