// The routes for one message, and the count, with `cluster=true`. Job calls search the nodes for them.
// See docs/dev/calls-across-nodes.md#one-search.

import { totalRecords } from '@tsq/admin/merging'
import type { ResponseBody } from '@tsq/admin/responses'
import type { Broker } from '@tsq/broker'
import type { JobRefusal, JobUnknown } from '@tsq/protocol'

import { CallError } from '../../jobs/call-error.ts'
import { count as addUp, nodeToStore, search } from '../../jobs/cluster/across.ts'
import type { Node, Nodes } from '../../jobs/cluster/nodes.ts'
import { askAll } from '../../jobs/cluster/survey.ts'
import { type ByIdCall, isAnswer } from '../../jobs/node-call.ts'
import { notFound } from '../jobs/adapting.ts'
import { type Ask, cancelMessage, findMessage, promoteMessage } from '../jobs/by-id.ts'
import { paramsOf } from '../params.ts'
import { incomplete, type Inquiry, localMarks } from './inquiry.ts'

const counting = paramsOf('GET /channel/counts')
const rerunning = paramsOf('POST /message/rerun')
const replacing = paramsOf('POST /message/replace')

export function find({ request }: Inquiry, nodes: Nodes): Promise<object> {
  return findMessage(request, askOf(nodes))
}

export function cancel({ request }: Inquiry, nodes: Nodes): Promise<object> {
  return cancelMessage(request, askOf(nodes))
}

export async function promote({ request }: Inquiry, nodes: Nodes): Promise<object> {
  // The response for a parent comes from a refusal, which has no marks.
  return { scope: 'cluster', ...(await promoteMessage(request, askOf(nodes))) }
}

function askOf(nodes: Nodes): Ask<ByIdCall> {
  return async (call) => {
    const { reply, node } = await search(nodes, call)
    if (!isAnswer(reply)) throw errorOf(reply)
    if (reply.outcome === 'absent') return { answer: reply }
    return { answer: reply, marks: { node: node!.address, ...localMarks(await nodes.outsiders()) } }
  }
}

export async function count({ request }: Inquiry, nodes: Nodes): Promise<ResponseBody<'Counts'>> {
  const queue = { topic: counting.topic(request), channel: counting.channel(request) }
  const survey = await askAll(nodes, { op: 'counts', ...queue })
  const reply = await addUp(survey)
  if (!isAnswer(reply)) throw errorOf(reply)
  const { waiting, delayed, waiting_for_children, running, dead, paused } = reply.counts!
  return {
    waiting,
    deferred: delayed,
    waiting_for_children,
    in_flight: running,
    dead,
    paused,
    records: totalRecords(survey.answers),
    nodes: survey.answerers.map(({ address }) => address),
    scope: 'cluster',
  }
}

/** Reruns a finished job on one node only. Several logs may have the record. */
export async function rerun(inquiry: Inquiry, nodes: Nodes): Promise<object> {
  const { request } = inquiry
  const [topic, channel] = [rerunning.topic(request), rerunning.channel(request)]
  const survey = await askAll(nodes, {
    op: 'find',
    topic,
    channel,
    message_id: rerunning.id(request),
  })
  const node = survey.answerers[survey.answers.findIndex(({ job }) => job?.finished !== undefined)]
  if (node === undefined) {
    const failure = await survey.failure()
    if (failure !== undefined) throw errorOf(failure)
    const sinceMs = Math.max(...survey.answers.map(({ records_since: since = 0 }) => since))
    throw notFound(channel, { records_since: sinceMs || undefined })
  }
  return runOn(inquiry, nodes, node).catch((error: Error) => {
    const hasMoved = error.message === 'MESSAGE_NOT_FOUND'
    throw hasMoved ? incomplete([`the record has just left ${node.address}`]) : error
  })
}

export async function replace(inquiry: Inquiry, nodes: Nodes, broker: Broker): Promise<object> {
  const { request } = inquiry
  const node = await nodeToStore(broker, nodes, {
    topic: replacing.topic(request),
    id: replacing.publish_id(request),
    key: replacing.key(request),
  })
  if ('outcome' in node) throw errorOf(node)
  return runOn(inquiry, nodes, node)
}

/** Passes the caller's request to the node that a job call has found. These routes have checks and results that the calls lack. */
async function runOn(inquiry: Inquiry, nodes: Nodes, { address }: Node): Promise<object> {
  const { members } = inquiry
  const member =
    address === members.self.node
      ? members.self
      : members.all().find(({ node }) => node === address)
  if (member === undefined) throw incomplete([`${address} has just left`])
  const body = await inquiry.askOne(member)
  return { ...body, node: address, ...localMarks(await nodes.outsiders()) }
}

function errorOf(reply: JobRefusal | JobUnknown): CallError {
  const { code, detail } = reply
  if (reply.outcome === 'refused') return new CallError(reply.status, code, detail)
  if (code === 'INTERNAL_ERROR') return new CallError(500, code, detail)
  // From a route, `INCOMPLETE` says that nothing was changed.
  const isInDoubt = code === 'INCOMPLETE' && reply.may_have_changed
  return new CallError(503, isInDoubt ? 'NOT_REPLICATED' : code, detail)
}
