// Counts the records of `keep_finished`, and delivers the message of one again.

import { readAs } from '../../responses/fields.ts'
import { MESSAGE_ID, MESSAGE_PAGES } from '../../responses/messages.ts'
import { RERUN } from '../../responses/records.ts'
import { invalid } from '../arguments.ts'
import type { MessageCounts, OnOneNode, Rerun } from '../job-types.ts'
import { incomplete, type Operation, sum } from '../operation.ts'
import type { TotalResult } from '../types.ts'
import { onlyOne, statusIn, unsearched } from './messages.ts'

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
  const all = pages.flatMap(({ records }) => records ?? [])
  if (all.length === 0) return {}
  const oldestMs = Math.min(...all.map(({ oldest = Infinity }) => oldest))
  const gapEnds = all.map((one) => one.missing_until ?? 0)
  const sinceMs = Math.max(oldestMs < Infinity ? oldestMs : 0, ...gapEnds)
  const since = new Date(sinceMs || Number.NaN)
  return {
    finished: sum(all, 'count'),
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
  const known = await operation.read(able, '/message', params, statusIn)
  const having = known.filter(({ channels }) => channels[0]?.record !== undefined)
  const nodes = await operation.each(
    onlyOne(id, having, preferred).map(({ node }) => node),
    async (node) => readAs(RERUN, await operation.post(node, '/message/rerun', params)),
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
