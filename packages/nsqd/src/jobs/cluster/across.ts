// Runs a call on a topic whose jobs may be on several nodes. The reply is an answer only if no
// part of the topic that was not searched could change it.

import type { Broker } from '@tsq/broker'
import { coversAlone } from '@tsq/cluster'
import {
  type AddCall,
  chooseAnswer,
  type ChildrenCall,
  homeOf,
  isDecisive,
  type JobAnswer,
  type JobCall,
  type JobCountsView,
  type JobRefusal,
  type JobUnknown,
  type ListCall,
  type ReplaceCall,
  type ScheduleCall,
} from '@tsq/protocol'

import {
  type ByIdCall,
  isAnswer,
  type LocateCall,
  type NodeAnswer,
  type NodeCall,
  type NodeEndedCall,
  type NodeReply,
  unknown,
} from '../node-call.ts'
import type { Node, Nodes } from './nodes.ts'
import { askAll, type Asked, placed, Survey, unlessAlone } from './survey.ts'

type Search = ByIdCall | LocateCall | ChildrenCall

/** A search's reply. If that is an answer, `node` has given it. */
interface Searched {
  readonly reply: NodeReply
  readonly node?: Node | undefined
  readonly survey?: Survey
}

export async function askNodes(
  broker: Broker,
  nodes: Nodes,
  call: Exclude<JobCall, ListCall | ScheduleCall>,
): Promise<NodeReply> {
  // Other nodes may have dead jobs with the id too, and a drop must not be made in part.
  const refusal = call.op === 'drop' ? await unlessAlone(nodes) : undefined
  if (refusal !== undefined) return refusal
  if (call.op === 'counts') return count(await askAll(nodes, call))
  if (call.op === 'add' || call.op === 'replace') return store(broker, nodes, call)
  if (call.op === 'retry' || call.op === 'rerun') return runAgain(nodes, call)
  return (await search(nodes, call)).reply
}

/**
 * Asks the leader of a publish id's partition first. If that partition has the job pending, no other
 * partition can. Any other answer needs all nodes, because an ended job may be in a partition of an
 * earlier layout, which the catalog no longer knows.
 */
export async function search(nodes: Nodes, call: Search): Promise<Searched> {
  // Any partition may have an earlier dead job with the id, whatever the leader has.
  const home = call.id === undefined || call.op === 'drop' ? undefined : nodes.homeOf(call.id)
  let first: Asked | undefined
  if (home !== undefined) {
    const { node, shards } = home
    const outcome = await node.ask(call)
    if ('reply' in outcome && isAnswer(outcome.reply)) {
      const { reply, holdings } = outcome
      if (isDecisive(reply) && coversAlone(holdings!, shards))
        return { reply: placed(reply, nodes, node), node }
    }
    first = { node, outcome }
  }
  const survey = await askAll(nodes, call, first)
  const { answers, answerers } = survey
  const best = answers.length === 0 ? undefined : chooseAnswer(answers)
  const failure = best !== undefined && decides(best, call) ? undefined : await survey.failure()
  if (failure !== undefined) return { reply: failure }
  return { reply: withAllChannels(best!, answers), node: answerers[answers.indexOf(best!)], survey }
}

/**
 * A message id names one message for ever. A publish id is free again once its job has ended, and
 * the next job with that id may be on another node.
 */
function decides(answer: JobAnswer, call: Search): boolean {
  if (call.message_id !== undefined) return answer.outcome !== 'absent'
  return call.op === 'drop' ? answer.outcome === 'done' : isDecisive(answer)
}

/** Where ids count within a key, a change can reach a job in each partition. */
function withAllChannels(best: NodeAnswer, answers: readonly NodeAnswer[]): NodeAnswer {
  const changed = answers.filter(({ channels }) => channels !== undefined)
  if (best.outcome !== 'done' || changed.length < 2) return best
  return { ...best, channels: [...new Set(changed.flatMap(({ channels }) => channels!))] }
}

/** Retries or reruns a job on one node only: the one with the latest job that has the id. */
async function runAgain(nodes: Nodes, call: NodeEndedCall): Promise<NodeReply> {
  if (nodes.isOneLog) return (await search(nodes, call)).reply
  const { reply, node } = await search(nodes, { ...call, dry_run: true })
  if (!isAnswer(reply)) return reply
  const { outcome, job } = reply
  const applies = call.op === 'retry' ? job?.state === 'dead' : job?.finished !== undefined
  if (outcome !== 'done' && !applies) return reply
  const result = await askOne(nodes, node!, call)
  // The job may have moved with its partition, so this node's other answers prove nothing.
  if (!isAnswer(result) || isDecisive(result)) return result
  return unknown('INCOMPLETE', `the job has just changed on ${node!.address}`, false)
}

/** Adds or replaces a job on the node that knows its id. */
async function store(
  broker: Broker,
  nodes: Nodes,
  call: AddCall | ReplaceCall,
): Promise<NodeReply> {
  const node = await nodeToStore(broker, nodes, call)
  return 'outcome' in node ? node : askOne(nodes, node, call)
}

/** The node that must add or replace the job with a publish id, or else why that is not known. */
export async function nodeToStore(
  broker: Broker,
  nodes: Nodes,
  { topic: name, id, key = id, timeout_ms }: Pick<AddCall, 'topic' | 'id' | 'key' | 'timeout_ms'>,
): Promise<Node | JobRefusal | JobUnknown> {
  const topic = broker.find(name)
  // No search is needed in two cases. For a partitioned topic, any node forwards the replacement to
  // its partition. Without `track_ids`, any node refuses the replacement.
  if (topic !== undefined && (topic.router !== undefined || topic.intake.tracked === undefined))
    return nodes.self
  const { reply, node, survey } = await search(nodes, { op: 'locate', topic: name, id, timeout_ms })
  // A node that does not answer may have the earlier job, and is no reason to add one to another.
  if (!isAnswer(reply)) return reply
  return reply.outcome === 'absent' ? homeIn(survey!, key) : node!
}

/**
 * The node that a `ProducerPool` would choose for the key, so that concurrent calls for one id go to
 * the same node. If every node is draining, one is still chosen, so that the caller gets its refusal.
 */
function homeIn({ answers, answerers }: Survey, key: string): Node {
  const all = answers.map(({ publishes }, at) => ({ ...publishes!, node: answerers[at]! }))
  const open = all.filter(({ isDraining }) => !isDraining)
  return homeOf(key, open.length > 0 ? open : all)!.node
}

async function askOne(nodes: Nodes, node: Node, call: NodeCall): Promise<NodeReply> {
  const outcome = await node.ask(call)
  if ('reply' in outcome)
    return isAnswer(outcome.reply) ? placed(outcome.reply, nodes, node) : outcome.reply
  const survey = new Survey(nodes, call, [{ node, outcome }])
  return survey.incomplete(await survey.gaps())
}

/** A count needs every part of the topic. */
export async function count(survey: Survey): Promise<NodeReply> {
  const failure = await survey.failure()
  if (failure !== undefined) return failure
  const all = survey.answers.map(({ counts }) => counts!)
  const sum = (state: Exclude<keyof JobCountsView, 'paused'>): number =>
    all.reduce((before, counts) => before + (counts[state] ?? 0), 0)
  return {
    outcome: 'unchanged',
    scope: 'cluster',
    counts: {
      waiting: sum('waiting'),
      delayed: sum('delayed'),
      waiting_for_children: sum('waiting_for_children') || undefined,
      running: sum('running'),
      dead: sum('dead'),
      finished: all.some(({ finished }) => finished !== undefined) ? sum('finished') : undefined,
      paused: all.some(({ paused }) => paused),
    },
    records_since: recordsSinceIn(survey.answers),
  }
}

/** The records are complete from the oldest of all, unless a node may lack later ones. */
function recordsSinceIn(answers: readonly NodeAnswer[]): number | undefined {
  const oldest = Math.min(...answers.map(({ records }) => records?.oldest ?? Infinity))
  const missingUntil = Math.max(...answers.map(({ records }) => records?.missing_until ?? 0))
  return Math.max(oldest === Infinity ? 0 : oldest, missingUntil) || undefined
}
