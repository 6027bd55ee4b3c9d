// Counts the records of `keep_finished`, and delivers the message of one again.

import { readAs, type TypeOf } from '../../responses/fields.ts'
import { totalRecords } from '../../responses/merging.ts'
import { MESSAGE_ID, MESSAGE_PAGES } from '../../responses/messages.ts'
import { type RECORDS, RERUN } from '../../responses/records.ts'
import { invalid } from '../arguments.ts'
import type { MessageCounts, OnOneNode, Rerun } from '../job-types.ts'
import { incomplete, type Operation } from '../operation.ts'
import type { TotalResult } from '../types.ts'
import { findOn, onlyOne, unsearched } from './messages.ts'

/** Nodes that are too old to keep records are left out. */
export async function countRecords(
  operation: Operation,
  nodes: readonly string[],
  topic: string,
  channel: string,
): Promise<Pick<MessageCounts, 'finished' | 'recordsSince'>> {
  const features = await operation.features(nodes)
  const able = nodes.filter((node) => features.get(node)?.includes('keep_finished'))
  const params = { topic, channel, state: 'finished', limit: '1', max_bytes: '1' }
  const pages = await operation.read(able, '/channel/messages', params, (json) =>
    readAs(MESSAGE_PAGES, json),
  )
  return recordCounts(totalRecords(pages))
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
  if (!MESSAGE_ID.test(id)) invalid('id must be 16 hexadecimal digits')
  operation.absentCodes.add('MESSAGE_NOT_FOUND')
  const all = await operation.topicNodes(topic)
  const able = await operation.supporting(
    all,
    'keep_finished',
    'finished records',
    operation.absent,
  )
  const params = { topic, channel, id }
  const known = await findOn(operation, able, params)
  const having = known.filter(({ channels }) => channels[0]?.record !== undefined)
  const nodes = await operation.each(
    onlyOne(id, having, preferred).map(({ node }) => node),
    async (node) => ({
      result: readAs(RERUN, await operation.post(node, '/message/rerun', params)).result,
    }),
  )
  if (nodes[0] !== undefined)
    return { ...operation.result(nodes), absent: [], result: nodes[0].result }
  const unseen = await unsearched(operation, able, topic)
  const elsewhere = unseen === undefined ? '' : `, but ${unseen}`
  operation.expectSome(
    nodes,
    'MESSAGE_NOT_FOUND',
    `no nsqd has a record of message ${id} in channel ${channel}${elsewhere}`,
  )
  throw incomplete(operation.result([]))
}
