// The routes that list and count, with `cluster=true`. A count is complete or fails. A list may lack
// a part and says so, but fails instead of being empty.

import { totalKeys, totalRecords } from '@tsq/admin/merging'
import type { ResponseBody } from '@tsq/admin/responses'
import * as calls from '@tsq/admin/search'
import type { Peeked } from '@tsq/broker'
import type { HttpReply } from '@tsq/daemon'

import { pagesReply } from '../jobs/list-route.ts'
import { filterWarningsOf, paramsOf } from '../params.ts'
import { messagesReply } from '../peek-routes.ts'
import { type Found, type Inquiry, total } from './inquiry.ts'
import { Search } from './search.ts'

type Messages = Pick<Peeked, 'messages'>
type Pages = Omit<ResponseBody<'MessagePages'>, 'logs'> & {
  readonly logs: readonly (Messages & { readonly more: boolean })[]
}

const peeking = paramsOf('GET /peek')
const listingDead = paramsOf('GET /dead/list')
const listingKeys = paramsOf('GET /channel/keys')

export async function peek(inquiry: Inquiry): Promise<HttpReply> {
  const answers = await inquiry.askAll<Peeked>()
  const all = oldestFirst(answers.found)
  const { bodies, isComplete, marks } = answers.require(all.length > 0)
  return messagesReply({
    messages: all.slice(0, peeking.limit(inquiry.request)),
    complete: isComplete && bodies.every(({ complete }) => complete),
    ...marks,
  })
}

export async function listDead(inquiry: Inquiry): Promise<HttpReply> {
  const answers = await inquiry.askAll<Messages & { left: number; unstored?: number }>()
  const all = oldestFirst(answers.found)
  const { bodies, marks } = answers.require(all.length > 0)
  const messages = all.slice(0, listingDead.limit(inquiry.request))
  const unstored = total(bodies, 'unstored')
  return messagesReply({
    messages,
    left: total(bodies, 'left') + all.length - messages.length,
    ...(unstored > 0 && { unstored }),
    ...filterWarningsOf(inquiry.request),
    ...marks,
  })
}

function oldestFirst(found: readonly Found<Messages>[]): Peeked['messages'] {
  const all = found.flatMap(({ node, body }) => body.messages.map((one) => ({ ...one, node })))
  return all.toSorted((a, b) => Number(BigInt(a.timestamp_ns) - BigInt(b.timestamp_ns)))
}

/** The logs of a replicated cluster have distinct ids, so one `after` serves all nodes. */
export async function listPages(inquiry: Inquiry): Promise<HttpReply> {
  const answers = await inquiry.askAll<Pages>()
  const logs = answers.found.flatMap(({ node, body }) => body.logs.map((log) => ({ ...log, node })))
  const { bodies, marks } = answers.require(logs.some((log) => log.more || log.messages.length > 0))
  const records = totalRecords(bodies)
  return pagesReply(logs, { records, ...filterWarningsOf(inquiry.request), ...marks })
}

export async function listKeys(inquiry: Inquiry): Promise<ResponseBody<'Keys'>> {
  const answers = await inquiry.askAll<ResponseBody<'Keys'>>()
  const keys = totalKeys(answers.bodies, listingKeys.limit(inquiry.request))
  return { keys, ...answers.require(keys.length > 0).marks }
}

export async function count(inquiry: Inquiry): Promise<ResponseBody<'Counts'>> {
  const search = new Search(inquiry)
  const verdict = await calls.count(await search.ask('GET /channel/counts', search.params))
  search.require(verdict)
  return { ...verdict.total, ...search.marks }
}
