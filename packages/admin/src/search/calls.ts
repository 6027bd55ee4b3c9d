// The calls that must reach whichever node has a message. `params` are the parameters of the call's
// HTTP route.
//
// A message id names one message for ever. A publish id is free again once its message has ended,
// and the next message with that id may be on another node. So finding an ended message decides
// nothing while a part of the topic has not been searched.

import { homeOf } from '@tsq/protocol'

import { totalRecords } from '../responses/merging.ts'
import type { Answers, Cancelled, Counts, Members, Params, Promoted, Status } from './members.ts'
import { currentOf, isPending, wasWaiting } from './states.ts'
import { judge, type SearchResult } from './verdict.ts'

/** The parameters that name a message. */
const TARGET = ['topic', 'channel', 'publish_id']

/** A search's result, with its replies merged into the response that a single node would give. */
type Merged<B> = SearchResult<B> & { readonly total: B }

export async function find(members: Members, params: Params): Promise<Merged<Status>> {
  const answers = await members.ask('GET /message', params)
  const verdict = await judge(answers, (body) => hasMessageId(params) || isPending(body))
  const replies =
    hasMessageId(params) && !members.hasUniqueIds ? verdict.replies : currentOf(verdict.replies)
  const total = {
    ...replies[0]?.body,
    stored: replies.some(({ body }) => body.stored),
    channels: replies.flatMap(({ body }) => body.channels),
  }
  return { ...verdict, replies, total }
}

export async function cancel(members: Members, params: Params): Promise<Merged<Cancelled>> {
  const answers = await members.ask('POST /message/cancel', params)
  const verdict = await judgeChange(members, params, answers, wasWaiting)
  const total = {
    cancelled: verdict.replies.flatMap(({ body }) => body.cancelled),
    late: verdict.replies.flatMap(({ body }) => body.late),
  }
  return { ...verdict, total }
}

export async function promote(members: Members, params: Params): Promise<Merged<Promoted>> {
  const answers = await members.ask('POST /message/promote', params)
  const verdict = await judgeChange(members, params, answers, ({ promoted }) => promoted.length > 0)
  return { ...verdict, total: { promoted: verdict.replies.flatMap(({ body }) => body.promoted) } }
}

/**
 * Decides the result of a call that changes a message. A node that has changed nothing does not say
 * whether its message is running or has ended. If part of the topic was not searched, that
 * difference decides the call, so those nodes are asked for the message's state.
 */
async function judgeChange<B>(
  members: Members,
  params: Params,
  answers: Answers<B>,
  hasChanged: (body: B) => boolean,
): Promise<SearchResult<B>> {
  const verdict = await judge(answers, (body) => hasMessageId(params) || hasChanged(body))
  if (verdict.kind !== 'unknown' || verdict.replies.length === 0) return verdict
  const names = Object.entries(params).filter(([name]) => TARGET.includes(name))
  const nodes = verdict.replies.map(({ node }) => node)
  const { replies } = await members.ask('GET /message', Object.fromEntries(names), nodes)
  const pending = replies.filter(({ body }) => isPending(body)).map(({ node }) => node)
  const current = verdict.replies.filter(({ node }) => pending.includes(node))
  return current.length === 0 ? verdict : { kind: 'found', replies: current, gaps: [] }
}

/**
 * Finds the node to which a replacement must go. That is the node of the first reply, or the one
 * that {@link homeAmong} chooses if the id is absent. Unlike {@link find}, this needs only the
 * permission to publish.
 */
export function locate(
  members: Members,
  topic: string,
  publishId: string,
): Promise<SearchResult<Cancelled>> {
  return cancel(members, { topic, publish_id: publishId, dry_run: 'true' })
}

/**
 * The node that a `ProducerPool` would choose for the key, so that concurrent requests for one id
 * go to the same node. If every node is draining, one is still chosen, so that the caller gets its
 * refusal.
 *
 * @param nodes at least one, each with its TCP address.
 */
export function homeAmong<N extends { readonly address: string; readonly isDraining: boolean }>(
  nodes: readonly N[],
  key: string,
): N {
  const open = nodes.filter(({ isDraining }) => !isDraining)
  return homeOf(key, open.length > 0 ? open : nodes)!
}

/**
 * Adds up the answers to `GET /channel/counts`. A count needs every part of the topic, so no single
 * reply is decisive.
 */
export async function count(answers: Answers<Counts>): Promise<Merged<Counts>> {
  const verdict = await judge(answers, () => false)
  const bodies = verdict.replies.map(({ body }) => body)
  const sum = (
    state: 'waiting' | 'deferred' | 'waiting_for_children' | 'in_flight' | 'dead',
  ): number => bodies.reduce((before, body) => before + (body[state] ?? 0), 0)
  const total = {
    waiting: sum('waiting'),
    deferred: sum('deferred'),
    waiting_for_children: sum('waiting_for_children') || undefined,
    in_flight: sum('in_flight'),
    dead: sum('dead'),
    paused: bodies.some(({ paused }) => paused),
    records: totalRecords(bodies),
    nodes: verdict.replies.flatMap(({ node, body }) => body.nodes ?? node),
  }
  return { ...verdict, total }
}

function hasMessageId(params: Params): boolean {
  return params['id'] !== undefined
}
