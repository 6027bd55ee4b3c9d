// Retries or drops a dead job.

import { DeadLetterQueue, deadTopicName, hasApplied, recordsOf, type Topic } from '@tsq/broker'
import type { ChannelName, JobAnswer } from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import { confirmed } from '../confirming.ts'
import type { JobHost } from '../host.ts'
import { type NodeEndedCall, targetOf, tokenOf } from '../node-call.ts'
import { find, settle } from './find.ts'
import { done } from './job-view.ts'
import { checkKnowsIds } from './message-ids.ts'

/** Undefined until the channel has had a dead letter. */
function deadLettersOf(
  { broker, slicer }: Pick<JobHost, 'broker' | 'slicer'>,
  topic: Topic,
  channel: ChannelName,
): DeadLetterQueue | undefined {
  const dead = broker.find(deadTopicName(topic.name, channel) ?? '')
  const records = (): Topic | undefined => recordsOf(broker, topic, channel)
  return dead && new DeadLetterQueue(dead, (steps) => slicer.run(steps), records)
}

/**
 * Retries the job that `find` shows, if that is dead. A reused id may have earlier dead jobs. They
 * stay, because they would run beside a later job or undo its work.
 */
export function retry(host: JobHost, topic: Topic, call: NodeEndedCall): Promise<JobAnswer> {
  const channel = call.channel as ChannelName
  const token = tokenOf(call)
  const attempt = async (): Promise<JobAnswer | undefined> => {
    const found = await find(host, topic, call)
    const isRepeated = token !== undefined && hasApplied(topic, token)
    if (call.dry_run === true) return isRepeated ? done('retried') : found
    if (!isRepeated && found.job?.state !== 'dead') return found
    // A repetition also completes the removal of the dead letter, which a crash may have undone.
    const target = isRepeated ? targetOf(call) : { messageId: found.job!.message_id }
    const result = await deadLettersOf(host, topic, channel)?.returnOne(
      topic,
      channel,
      target,
      token,
    )
    if (isRepeated || result?.outcome === 'done') return done('retried')
    if (result?.outcome === 'superseded') return { ...found, result: 'not_found' }
    if (result?.outcome !== 'full') return undefined
    throw channelFull(topic.name, channel)
  }
  return confirmed(host.broker.clock, topic, settle(host, attempt))
}

function channelFull(topic: string, channel: string): CallError {
  return new CallError(503, 'TOPIC_FULL', `channel ${topic}/${channel} is at its max_depth`)
}

/** Drops every dead job with the id. */
export function drop(host: JobHost, topic: Topic, call: NodeEndedCall): Promise<JobAnswer> {
  const channel = call.channel as ChannelName
  if (call.id !== undefined) checkKnowsIds(topic)
  const attempt = async (): Promise<JobAnswer | undefined> => {
    const queue = deadLettersOf(host, topic, channel)
    const result = await queue?.dropOne(topic, targetOf(call), tokenOf(call))
    if (result?.outcome === 'done') return done('dropped')
    const found = await find(host, topic, call)
    return found.job?.state === 'dead' ? undefined : found
  }
  return confirmed(host.broker.clock, topic, settle(host, attempt))
}
