// The routes for one message, with `cluster=true`. A route succeeds only if no unsearched part of
// the topic could change its answer.

import type { ResponseBody } from '@tsq/admin/responses'
import * as calls from '@tsq/admin/search'
import { goJson, hostPort, HttpReply, JSON_TYPE } from '@tsq/daemon'

import type { HttpHost } from '../host.ts'
import { grantOf } from '../middleware/require-auth.ts'
import { paramsOf } from '../params.ts'
import { withHeadersJson } from '../peek-routes.ts'
import { incomplete, type Inquiry } from './inquiry.ts'
import type { Member } from './members.ts'
import type { WithRawHeaders } from './raw-headers.ts'
import { type PendingAtHome, Search } from './search.ts'

type Status = WithRawHeaders<ResponseBody<'MessageStatus'>>

const replacing = paramsOf('POST /message/replace')

export async function find(inquiry: Inquiry): Promise<HttpReply> {
  const search = new Search(inquiry)
  const pending = await search.askHome('GET /message')
  // An error may have to be hidden from the caller.
  if (pending?.body.channels.every(({ error }) => error === undefined)) return passOn(pending)
  return findAnywhere(inquiry, search)
}

async function findAnywhere(inquiry: Inquiry, search: Search): Promise<HttpReply> {
  const { params } = search
  const verdict = await calls.find(search, params)
  // Prefer a message that is not running. A replacement that came too late to stop a run may be in
  // another partition, and the id now belongs to that replacement.
  const idle = verdict.replies.filter((one) =>
    one.body.channels.every(({ state }) => state !== 'in_flight'),
  )
  const replies = idle.length > 0 && 'publish_id' in params ? idle : verdict.replies
  const { node, body } = search.require({ ...verdict, replies })
  // Hide the errors of channels that the caller may not subscribe to, since a handler's error may
  // quote the message. The other nodes could not do so, because they do not know the caller.
  const mayRead = (channel: string): boolean =>
    grantOf(inquiry.request)?.allows('subscribe', params['topic']!, channel) ?? true
  const channels = replies
    .flatMap((one) => one.body.channels)
    .map((one) => (mayRead(one.channel) ? one : { ...one, error: undefined }))
  const merged = {
    ...replies[0]!.body,
    stored: verdict.total.stored,
    channels,
    headers: body.headers,
    node,
    ...search.marks,
  }
  return new HttpReply({ contentType: JSON_TYPE, body: withHeadersJson(merged) })
}

export async function cancel(inquiry: Inquiry): Promise<ResponseBody<'Cancelled'> | HttpReply> {
  const search = new Search(inquiry)
  const pending = await search.askHome('POST /message/cancel')
  if (pending !== undefined) return passOn(pending)
  const verdict = await calls.cancel(search, search.params)
  return { ...verdict.total, node: search.require(verdict).node, ...search.marks }
}

/** A leader's response as the response of the cluster. */
function passOn({ node, text }: PendingAtHome<unknown>): HttpReply {
  const body = `${text.slice(0, -1)},"node":${goJson(node)},"scope":"cluster"}`
  return new HttpReply({ contentType: JSON_TYPE, body })
}

export async function promote(inquiry: Inquiry): Promise<ResponseBody<'Promoted'>> {
  const search = new Search(inquiry)
  const verdict = await calls.promote(search, search.params)
  return { ...verdict.total, node: search.require(verdict).node, ...search.marks }
}

/**
 * Reruns a finished job on one node only. The record is located first, because a node that has
 * returned and its adopter may both have the record.
 */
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
  const topic = host.broker.find(replacing.topic(request))
  const send = async (member: Member): Promise<ResponseBody<'Replaced'>> => ({
    ...(await inquiry.askOne<ResponseBody<'Replaced'>>(member)),
    node: member.node,
  })
  const key = replacing.key(request) ?? replacing.publish_id(request)
  // No search is needed in two cases. For a partitioned topic, any node forwards the replacement to
  // its partition. Without `track_ids`, any node refuses the replacement.
  if (topic !== undefined && (topic.router !== undefined || topic.intake.tracked === undefined))
    return { ...(await send(members.self)), scope: 'cluster' }
  const search = new Search(inquiry)
  const verdict = await calls.locate(
    search,
    replacing.topic(request),
    replacing.publish_id(request),
  )
  // Add the message to a new node only if the id is known to be absent. A node that does not answer
  // may have the earlier message.
  const member =
    verdict.kind === 'absent' ? await homeFor(inquiry, key) : search.require(verdict).member
  return { ...(await send(member)), ...search.marks }
}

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
        isDraining: info.draining === true,
      }
    }),
  )
  return calls.homeAmong(all, key).member
}
