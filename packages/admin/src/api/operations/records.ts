// Counts the records of `keep_finished`, and delivers the message of one again.

import { readAs, type TypeOf } from '../../responses/fields.ts'
import { totalRecords } from '../../responses/merging.ts'
import { MESSAGE_PAGES } from '../../responses/messages.ts'
import { type RECORDS, RERUN } from '../../responses/records.ts'
import { judge } from '../../search/index.ts'
import type { MessageCounts, OnOneNode, Rerun } from '../job-types.ts'
import { incomplete, type OnNode, type Operation } from '../operation.ts'
import type { TotalResult } from '../types.ts'
import { membersForId, onlyOne, requireFound } from './one-message.ts'

export async function countRecords(
  operation: Operation,
  nodes: readonly string[],
  topic: string,
  channel: string,
): Promise<Pick<MessageCounts, 'finished' | 'recordsSince'>> {
  return recordCounts(totalRecords(await recordsOn(operation, nodes, topic, channel)))
}

/** NSQ's nsqd keeps no records, and is left out. */
export async function recordsOn(
  operation: Operation,
  nodes: readonly string[],
  topic: string,
  channel: string,
): Promise<OnNode<Pick<TypeOf<typeof MESSAGE_PAGES>, 'records'>>[]> {
  const features = await operation.features(nodes)
  const able = nodes.filter((node) => features.get(node)?.includes('keep_finished'))
  const params = { topic, channel, state: 'finished', limit: '1', max_bytes: '1' }
  return operation.read(able, '/channel/messages', params, (json) => readAs(MESSAGE_PAGES, json))
}

export function recordCounts(
  records: TypeOf<typeof RECORDS> | undefined,
): Pick<MessageCounts, 'finished' | 'recordsSince'> {
  if (records === undefined) return {}
  const sinceMs = Math.max(records.oldest ?? 0, records.missing_until ?? 0)
  const since = new Date(sinceMs || Number.NaN)
  return {
    finished: records.count,
    ...(!Number.isNaN(since.getTime()) && { recordsSince: since.toISOString() }),
  }
}

export async function rerun(
  operation: Operation,
  topic: string,
  channel: string,
  id: string,
  { node: preferred }: OnOneNode,
): Promise<TotalResult<Rerun>> {
  const members = await membersForId(
    operation,
    topic,
    id,
    'keep_finished',
    'finished records',
    operation.absent,
  )
  const params = { topic, channel, id }
  const known = await members.ask('GET /message', params)
  const having = known.replies.filter(({ body }) => body.channels[0]?.record !== undefined)
  const replies = await operation.each(onlyOne(id, having, preferred), async (node) => ({
    body: readAs(RERUN, await operation.post(node, '/message/rerun', params)),
  }))
  const verdict = await judge({ ...known, replies }, () => true)
  requireFound(
    operation,
    id,
    verdict,
    `no nsqd has a record of message ${id} in channel ${channel}; if it is a dead letter, retry it instead`,
  )
  const nodes = replies.map(({ node, body }) => ({ node, result: body.result }))
  if (nodes[0] === undefined) throw incomplete(operation.result([]))
  return { ...operation.result(nodes), absent: [], result: nodes[0].result }
}
