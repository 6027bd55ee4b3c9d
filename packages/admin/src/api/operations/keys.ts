import { readAs, type TypeOf } from '../../responses/fields.ts'
import { totalKeys } from '../../responses/merging.ts'
import { type KEY_BACKLOG, KEYS } from '../../responses/messages.ts'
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
  const answers = await operation.read(able, '/channel/keys', params, (json) => readAs(KEYS, json))
  operation.expectTarget(answers, topic, channel)
  const nodes = answers.map(({ node, keys }) => ({ node, keys: keys.map(backlogOf) }))
  return { ...operation.result(nodes), keys: totalKeys(answers, limit).map(backlogOf) }
}

function backlogOf({ key, waiting, in_flight: inFlight }: TypeOf<typeof KEY_BACKLOG>): KeyBacklog {
  return { key, waiting, inFlight }
}
