import { readAs } from '../../responses/fields.ts'
import { KEYS } from '../../responses/messages.ts'
import type { Operation } from '../operation.ts'
import type { KeyBacklog, TotalResult } from '../types.ts'

export async function channelKeys(
  operation: Operation,
  topic: string,
  channel: string,
  limit = 10,
): Promise<TotalResult<{ keys: KeyBacklog[] }>> {
  const having = await operation.topicNodes(topic)
  const able = await operation.supporting(having, 'fair_by', 'listing keys', operation.absent)
  const params = { topic, channel, limit: String(limit) }
  const nodes = await operation.read(able, '/channel/keys', params, (json) => ({
    keys: readAs(KEYS, json).keys.map(({ key, waiting, in_flight: inFlight }) => ({
      key,
      waiting,
      inFlight,
    })),
  }))
  operation.expectTarget(nodes, topic, channel)
  const totals = new Map<string | null, KeyBacklog>()
  for (const { key, waiting, inFlight } of nodes.flatMap(({ keys }) => keys)) {
    const sum = totals.get(key) ?? { waiting: 0, inFlight: 0 }
    totals.set(key, { key, waiting: sum.waiting + waiting, inFlight: sum.inFlight + inFlight })
  }
  const keys = [...totals.values()].toSorted((a, b) => b.waiting - a.waiting).slice(0, limit)
  return { ...operation.result(nodes), keys }
}
