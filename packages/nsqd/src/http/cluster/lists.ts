// The routes that list, with `cluster=true`. A list may lack a part and says so, but fails instead of
// being empty. `parseJson` keeps every digit of the numbers in a message's headers.

import { totalKeys, totalRecords } from '@tsq/admin/merging'
import type { ResponseBody } from '@tsq/admin/responses'
import { parseJson } from '@tsq/daemon/json'

import { filterWarningsOf, paramsOf } from '../params.ts'
import { type Found, type Inquiry, total } from './inquiry.ts'

type Peeked = ResponseBody<'Peeked'>
type Message = Peeked['messages'][number]
type Messages = Pick<Peeked, 'messages'>

const peeking = paramsOf('GET /peek')
const listingDead = paramsOf('GET /dead/list')
const listingKeys = paramsOf('GET /channel/keys')

export async function peek(inquiry: Inquiry): Promise<Peeked> {
  const answers = await inquiry.askAll<Peeked>({}, parseJson)
  const all = merged(answers.found, peeking.state(inquiry.request) === 'deferred')
  const { bodies, isComplete, marks } = answers.require(all.length > 0)
  return {
    messages: all.slice(0, peeking.limit(inquiry.request)),
    complete: isComplete && bodies.every(({ complete }) => complete),
    ...marks,
  }
}

export async function listDead(inquiry: Inquiry): Promise<ResponseBody<'DeadLetters'>> {
  const answers = await inquiry.askAll<ResponseBody<'DeadLetters'>>({}, parseJson)
  const all = merged(answers.found)
  const { bodies, marks } = answers.require(all.length > 0)
  const messages = all.slice(0, listingDead.limit(inquiry.request))
  const unstored = total(bodies, 'unstored')
  return {
    messages,
    left: total(bodies, 'left') + all.length - messages.length,
    ...(unstored > 0 && { unstored }),
    ...filterWarningsOf(inquiry.request),
    ...marks,
  }
}

/**
 * Merges the nodes' lists by age, or by due time. Each keeps its own order, which for waiting messages
 * is that of delivery.
 */
function merged(found: readonly Found<Messages>[], isByDueTime = false): Peeked['messages'] {
  const timeOf = ({ due = 0, timestamp_ns: timestampNs }: Message): number | bigint =>
    isByDueTime ? due : BigInt(timestampNs)
  const lists = found.map(({ node, body }) => body.messages.map((one) => ({ ...one, node })))
  const all: Message[] = []
  for (;;) {
    let next: Message[] | undefined
    for (const list of lists) {
      if (list.length > 0 && (next === undefined || timeOf(list[0]!) < timeOf(next[0]!)))
        next = list
    }
    if (next === undefined) return all
    all.push(next.shift()!)
  }
}

/** The logs of a replicated cluster have distinct ids, so one `after` serves all nodes. */
export async function listPages(inquiry: Inquiry): Promise<ResponseBody<'MessagePages'>> {
  const answers = await inquiry.askAll<ResponseBody<'MessagePages'>>({}, parseJson)
  const logs = answers.found.flatMap(({ node, body }) => body.logs.map((log) => ({ ...log, node })))
  const { bodies, marks } = answers.require(logs.some((log) => log.more || log.messages.length > 0))
  const records = totalRecords(bodies)
  return { logs, records, ...filterWarningsOf(inquiry.request), ...marks }
}

export async function listKeys(inquiry: Inquiry): Promise<ResponseBody<'Keys'>> {
  const answers = await inquiry.askAll<ResponseBody<'Keys'>>()
  const keys = totalKeys(answers.bodies, listingKeys.limit(inquiry.request))
  return { keys, ...answers.require(keys.length > 0).marks }
}
