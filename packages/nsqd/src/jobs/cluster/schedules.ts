// Runs a call about a queue's schedules on the node that has them. A schedule never changes its log, and
// only one log takes new ones, so two calls cannot create one schedule twice. See docs/dev/schedules.md#where-a-schedule-is.

import { coversAlone } from '@tsq/cluster'

import type { NodeScheduleCall } from '../../schedules/queue/calls.ts'
import { isAnswer, type NodeCall, type NodeReply, refused, unknown } from '../node-call.ts'
import { mergePages } from '../operations/schedules.ts'
import type { Node, Nodes } from './nodes.ts'
import { askAll, Survey } from './survey.ts'

const NO_LEADER = "the queue's first partition has no leader"

export async function askAboutSchedules(nodes: Nodes, call: NodeScheduleCall): Promise<NodeReply> {
  const first = nodes.firstPartition()
  const leader = first?.leader
  const toFirst: NodeScheduleCall =
    call.op === 'schedule' || call.op === 'unschedule' ? { ...call, shard: first?.shard } : call
  if (first?.isOnlyHome === true) {
    if (leader === undefined) return unknown('INCOMPLETE', NO_LEADER, false)
    return askOne(nodes, leader, toFirst, first.shard)
  }

  const survey = await askAll(nodes, call.op === 'schedule' ? { ...call, creates: false } : toFirst)
  const { answers, answerers } = survey
  const found = answers.find(({ outcome }) => outcome !== 'absent')
  // A removal and a list need every log.
  if (found !== undefined && call.op !== 'unschedule' && call.op !== 'list_schedules') {
    const copies = answers.reduce((sum, { state }) => sum + (state?.copies ?? 0), 0)
    return found.state === undefined ? found : { ...found, state: { ...found.state, copies } }
  }
  const failure = await survey.failure()
  if (failure !== undefined) return failure
  if (call.op === 'list_schedules') {
    const pages = answers.map(({ schedule_page: page }) => page!)
    return { ...found!, schedule_page: mergePages(pages, call) }
  }
  if (call.op !== 'schedule') return found ?? answers[0]!

  if (first !== undefined)
    return leader ? askOne(nodes, leader, toFirst) : unknown('INCOMPLETE', NO_LEADER, false)
  if (!nodes.isReplicated) return askOne(nodes, nodes.self, call)
  // A queue that has joined a cluster with its schedules goes on until it is partitioned.
  const home = answerers[answers.findIndex(({ has_schedules: has }) => has)]
  if (home !== undefined) return askOne(nodes, home, call)
  return unavailable(
    `queue ${call.topic} takes schedules once it has moved to its leader; "tsq status" says what it waits for`,
  )
}

/** @param shard the node must have led it throughout, unless it has made a change. */
async function askOne(
  nodes: Nodes,
  node: Node,
  call: NodeCall,
  shard?: number,
): Promise<NodeReply> {
  const outcome = await node.ask(call)
  if (!('reply' in outcome)) {
    const survey = new Survey(nodes, call, [{ node, outcome }])
    return survey.incomplete(await survey.gaps())
  }
  const { reply, holdings } = outcome
  const isAboutLog = isAnswer(reply) || (reply.outcome === 'refused' && reply.status === 404)
  if (shard === undefined || !isAboutLog || reply.outcome === 'done') return reply
  return coversAlone(holdings!, [shard]) ? reply : unknown('INCOMPLETE', NO_LEADER, false)
}

function unavailable(detail: string): NodeReply {
  return refused(409, 'SCHEDULES_UNAVAILABLE', detail)
}
