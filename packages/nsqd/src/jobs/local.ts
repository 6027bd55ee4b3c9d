// Runs a call on this node's own logs.

import { Switchover } from '@tsq/broker'
import { hostPort } from '@tsq/daemon'
import type { ChannelName, JobRefusal, JobUnknown } from '@tsq/protocol'

import { CallError, callErrorOf, queueOf } from './call-error.ts'
import { andThen, type Eventually } from './eventually.ts'
import type { JobHost, NodeHost } from './host.ts'
import {
  isChange,
  type NodeAnswer,
  type NodeCall,
  type NodeReply,
  refused,
  unknown,
} from './node-call.ts'
import { cancel } from './operations/cancel.ts'
import { children } from './operations/children.ts'
import { countMessages, countsAnswer } from './operations/counts.ts'
import { drop, retry } from './operations/dead.ts'
import { find } from './operations/find.ts'
import { pages } from './operations/pages.ts'
import { promote } from './operations/promote.ts'
import { add, replace } from './operations/replace.ts'
import { rerun } from './operations/rerun.ts'
import { runScheduleCall } from './operations/schedules.ts'

/** Never throws or rejects. */
export function runLocally(host: JobHost, call: NodeCall): Eventually<NodeReply> {
  try {
    const answer =
      host.replication === undefined ? run(host, call) : runBetweenSwitchovers(host, call)
    return answer instanceof Promise
      ? answer.catch((error: unknown) => replyToError(host, call, error))
      : answer
  } catch (error) {
    return replyToError(host, call, error)
  }
}

/** Waits while a topic's logs are exchanged for their copies in the shards. A change to a log that has been copied would be lost. */
function runBetweenSwitchovers(host: JobHost, call: NodeCall): Eventually<NodeAnswer> {
  const refusal = host.broker.replicated.switchovers.get(call.topic)
  if (refusal instanceof Switchover)
    return refusal.ended.then(() => runBetweenSwitchovers(host, call))
  if (refusal !== undefined) throw new CallError(503, 'INCOMPLETE', refusal.message)
  const conversions = host.replication!.coordinator?.conversions
  const answer = run(host, call)
  if (conversions === undefined || !(answer instanceof Promise)) return answer
  return conversions.track(call.topic, () => answer)
}

function run(host: JobHost, call: NodeCall): Eventually<NodeAnswer> {
  // Dead letters and records can be listed after their channel is gone.
  const topic = queueOf(host, call.topic, call.op === 'pages' ? undefined : call.channel)
  switch (call.op) {
    case 'find':
      return find(host, topic, call)
    case 'cancel':
      return cancel(host, topic, call)
    case 'promote':
      return promote(host, topic, call)
    case 'retry':
      return retry(host, topic, call)
    case 'rerun':
      return rerun(host, topic, call)
    case 'drop':
      return drop(host, topic, call)
    case 'add':
      return add(host, topic, call)
    case 'children':
      return children(host, topic, call)
    case 'replace':
      return replace(host, topic, call)
    case 'counts':
      return countsAnswer(countMessages(host, topic, call.channel as ChannelName))
    case 'pages':
      return pages(host, topic, call)
    case 'schedule':
    case 'unschedule':
    case 'steer_schedule':
    case 'find_schedule':
    case 'list_schedules':
      return runScheduleCall(host, call)
    case 'locate': {
      const { options, broadcastTcpPort, isDraining } = host as NodeHost
      const address = hostPort(options.broadcastAddress, broadcastTcpPort)
      return andThen(find(host, topic, call), (found) => ({
        ...found,
        publishes: { address, isDraining },
      }))
    }
    default:
      throw new CallError(400, 'INVALID_CALL', 'this nsqd does not know the operation')
  }
}

export function replyToError(
  { broker, logger }: Pick<JobHost, 'broker' | 'logger'>,
  call: { readonly op: string; readonly topic: string },
  thrown: unknown,
): JobRefusal | JobUnknown {
  const topic = broker.find(call.topic)
  const error = topic === undefined ? thrown : callErrorOf(thrown, topic)
  if (!(error instanceof CallError)) {
    const stack = error instanceof Error ? error.stack : String(error)
    logger?.error(`CALLS: ${call.op} in topic ${call.topic} failed`, { err: error, stack })
    return unknown('INTERNAL_ERROR', "see nsqd's log", isChange(call))
  }
  const { status, code, detail } = error
  if (status < 500 || code === 'TOPIC_FULL') return refused(status, code, detail)
  const mayHaveChanged = isChange(call) && code !== 'INCOMPLETE'
  return unknown(code, detail ?? 'the change was not confirmed in time', mayHaveChanged)
}
