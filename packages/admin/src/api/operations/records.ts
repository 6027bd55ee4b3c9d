// Counts the records of `keep_finished`.

import { readAs, type TypeOf } from '../../responses/fields.ts'
import { totalRecords } from '../../responses/merging.ts'
import { MESSAGE_PAGES } from '../../responses/messages.ts'
import type { RECORDS } from '../../responses/records.ts'
import type { MessageCounts } from '../job-types.ts'
import type { OnNode, Operation } from '../operation.ts'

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
