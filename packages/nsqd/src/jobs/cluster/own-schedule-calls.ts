// The calls that nsqd itself makes about a queue's declared schedules.

import type { NodeScheduleCall } from '../../schedules/queue/calls.ts'
import { replyToError } from '../local.ts'
import type { NodeReply } from '../node-call.ts'
import { runScheduleCall, type ScheduleCallHost } from '../operations/schedules.ts'
import type { Cluster } from './nodes.ts'
import { askAboutSchedules } from './schedules.ts'

/** Never rejects. @param cluster undefined for an embedded broker. */
export async function askOwnSchedules(
  host: ScheduleCallHost,
  cluster: Cluster | undefined,
  call: NodeScheduleCall,
): Promise<NodeReply> {
  const { broker, replication } = host
  try {
    if (replication?.isReplicated(call.topic) !== true) return await runScheduleCall(host, call)
    return await askAboutSchedules(cluster!.nodesOf(call.topic), call)
  } catch (error) {
    return replyToError({ broker }, call, error)
  }
}
