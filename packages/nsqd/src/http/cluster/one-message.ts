// The routes for one message, with `cluster=true`. They succeed only with an answer that holds
// whatever a missing part has.

import { currentStatuses, isPending } from '@tsq/admin/merging'
import type { ResponseBody } from '@tsq/admin/responses'
import { hostPort, HttpReply, JSON_TYPE } from '@tsq/daemon'
import { homeOf } from '@tsq/protocol'

import type { HttpHost } from '../host.ts'
import { grantOf } from '../middleware/require-auth.ts'
import { paramsOf } from '../params.ts'
import { withHeadersJson } from '../peek-routes.ts'
import { incomplete, type Inquiry } from './inquiry.ts'
import type { Member } from './members.ts'
import type { WithRawHeaders } from './raw-headers.ts'

type Status = WithRawHeaders<ResponseBody<'MessageStatus'>>

const replacing = paramsOf('POST /message/replace')

export async function find(inquiry: Inquiry): Promise<HttpReply> {
  const { query } = inquiry.request
  const answers = await inquiry.askAll<Status>()
  // Once a message has ended, a later one in another log may have its publish id.
  answers.require(query.has('id') || answers.bodies.some(isPending))
  const current = currentStatuses(
    answers.found.map(({ node, body }) => ({
      status: { ...body, node },
      channels: body.channels,
      headers: JSON.parse(body.headers ?? '{}') as Record<string, unknown>,
    })),
  ).map(({ status }) => status)
  // The members have answered without knowing the caller. A handler's error may quote the message.
  const mayRead = (channel: string): boolean =>
    grantOf(inquiry.request)?.allows('subscribe', query.get('topic')!, channel) ?? true
  const merged = {
    ...current[0]!,
    stored: current.some(({ stored }) => stored),
    channels: current
      .flatMap(({ channels }) => channels)
      .map((one) => (mayRead(one.channel) ? one : { ...one, error: undefined })),
    ...answers.marks,
  }
  return new HttpReply({ contentType: JSON_TYPE, body: withHeadersJson(merged) })
}

export async function cancel(inquiry: Inquiry): Promise<ResponseBody<'Cancelled'>> {
  const answers = await inquiry.askAll<ResponseBody<'Cancelled'>>()
  const holder = answers.found.find(({ body }) => wasWaiting(body))
  const { found, bodies, marks } = answers.require(holder !== undefined)
  return {
    cancelled: bodies.flatMap(({ cancelled }) => cancelled),
    late: bodies.flatMap(({ late }) => late),
    node: (holder ?? found[0]!).node,
    ...marks,
  }
}

/** A message that no channel has yet, as in a paused topic, is in neither list. */
function wasWaiting({ cancelled, late }: ResponseBody<'Cancelled'>): boolean {
  return cancelled.length > 0 || late.length === 0
}

export async function promote(inquiry: Inquiry): Promise<ResponseBody<'Promoted'>> {
  const answers = await inquiry.askAll<ResponseBody<'Promoted'>>()
  const holder = answers.found.find(({ body }) => body.promoted.length > 0)
  const { found, bodies, marks } = answers.require(holder !== undefined)
  const promoted = bodies.flatMap((one) => one.promoted)
  return { promoted, node: (holder ?? found[0]!).node, ...marks }
}

/** Finds the record first. A node that has returned and its adopter may both have it. */
export async function rerun(inquiry: Inquiry): Promise<ResponseBody<'Rerun'>> {
  const params = inquiry.given('topic', 'channel', 'id')
  const answers = await inquiry.askAll<Status>({ route: 'GET /message', params })
  const holder = answers.found.find(({ body }) => body.channels[0]?.record !== undefined)
  const { member, node } = holder ?? answers.require().found[0]!
  const done = await inquiry.askOne<ResponseBody<'Rerun'>>(member).catch((error: Error) => {
    const hasMoved = holder !== undefined && error.message === 'MESSAGE_NOT_FOUND'
    throw hasMoved ? incomplete([`the record has just left ${node}`]) : error
  })
  return { ...done, node, ...answers.marks }
}

export async function replace(inquiry: Inquiry, host: HttpHost): Promise<ResponseBody<'Replaced'>> {
  const { request, members } = inquiry
  const send = async (member: Member): Promise<ResponseBody<'Replaced'>> => ({
    ...(await inquiry.askOne<ResponseBody<'Replaced'>>(member)),
    node: member.node,
  })
  const topic = host.broker.find(replacing.topic(request))
  const key = replacing.key(request) ?? replacing.publish_id(request)
  // Any node forwards the replacement to its partition, or refuses it for lack of `track_ids`.
  if (topic !== undefined && (topic.router !== undefined || topic.intake.tracked === undefined))
    return { ...(await send(members.self)), scope: 'cluster' }
  const params = { ...inquiry.given('topic', 'publish_id'), dry_run: 'true' }
  const known = await inquiry.askAll<ResponseBody<'Cancelled'>>({
    route: 'POST /message/cancel',
    params,
  })
  const pending = known.found.find(({ body }) => wasWaiting(body))
  // A node that does not answer is not a reason to add the message to another.
  if (pending === undefined && !known.isComplete) throw known.incomplete()
  const member = (pending ?? known.found[0])?.member ?? (await homeFor(inquiry, key))
  return { ...(await send(member)), ...known.marks }
}

/** The node that a `ProducerPool` would choose, so that concurrent requests for an id meet there. */
async function homeFor(inquiry: Inquiry, key: string): Promise<Member> {
  if (!inquiry.members.isReplicated) return inquiry.members.self
  const having = await inquiry.askAll({
    route: 'GET /topic/settings',
    params: inquiry.given('topic'),
  })
  const all = await Promise.all(
    having.require().found.map(async ({ member }) => {
      const info = await inquiry.askOne<ResponseBody<'Info'>>(member, { route: 'GET /info' })
      return {
        member,
        address: hostPort(info.broadcast_address, info.tcp_port),
        isOpen: info.draining !== true,
      }
    }),
  )
  return (
    homeOf(
      key,
      all.filter(({ isOpen }) => isOpen),
    ) ?? all[0]!
  ).member
}
