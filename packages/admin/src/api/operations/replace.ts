// Replaces a message on the node that has its publish id. A job call finds that node. The route then
// makes the change, because it has checks and results that the call `replace` lacks.

import { homeOf, isDecisive } from '@tsq/protocol'

import type { PlainTimes } from '@tsq/protocol/calls'

import { readAs } from '../../responses/fields.ts'
import { REPLACED } from '../../responses/messages.ts'
import { invalid } from '../arguments.ts'
import { incompleteLists, withFailures } from '../departed.ts'
import { AdminError } from '../error.ts'
import type { Replaced, ReplaceOptions } from '../job-types.ts'
import { type Described, topologyOf } from '../members/topology.ts'
import { incomplete, type Operation } from '../operation.ts'
import { given } from '../transport.ts'
import type { TotalResult } from '../types.ts'
import { cannotTell, search } from './one-message.ts'

export async function replace(
  lookup: Operation,
  topic: string,
  publishId: string,
  body: string | Uint8Array,
  { delayMs = 0, key, ttlMs, headers, token, afterRun, ifId, channel }: PlainTimes<ReplaceOptions>,
): Promise<TotalResult<Replaced>> {
  const { node, cluster } = await nodeFor(lookup, topic, publishId, key ?? publishId)
  // Once the node is chosen, the result depends on it alone.
  const operation = lookup.nextStep()
  const request = {
    method: 'POST',
    path: '/message/replace',
    params: given({
      topic,
      publish_id: publishId,
      token,
      after_run: afterRun === true ? 'true' : undefined,
      if_id: ifId,
      existing: channel,
      key,
      defer: Math.ceil(delayMs),
      ttl: ttlMs,
      cluster,
    }),
    body: JSON.stringify({ body_base64: Buffer.from(body).toString('base64'), headers }),
  } as const
  const nodes = await operation.each([node], async () => {
    const done = readAs(REPLACED, await operation.transport.request(node, request))
    return { node: operation.holderOf(done, node), result: done.result, id: done.id || undefined }
  })
  const lacksChannel = operation.absent.some(({ code }) => code === 'CHANNEL_NOT_FOUND')
  operation.expectTarget(nodes, topic, lacksChannel ? channel : undefined)
  if (nodes[0] !== undefined)
    return { ...operation.result(nodes), absent: [], result: nodes[0].result, id: nodes[0].id }
  const { code, message } = operation.failed[0]!
  if (/^(INVALID|MSG)_/.test(code)) invalid(message, operation.result([]))
  if (code === 'IDS_NOT_TRACKED')
    throw new AdminError('NOT_SUPPORTED', message, operation.result([]))
  throw incomplete(operation.result([]))
}

/**
 * The node that knows the id, or else the one that a `ProducerPool` would choose. With `cluster`, it is a
 * replicated node that makes this choice itself.
 */
async function nodeFor(
  operation: Operation,
  topic: string,
  publishId: string,
  key: string,
): Promise<{ readonly node: string; readonly cluster?: 'true' }> {
  const { nodes, coverage, isRouted } = await topologyOf(operation, topic)
  if (isRouted) return nodes.toSorted(bestForwarderFirst)[0]!
  const doubts = incompleteLists(operation)
  const isOnlyNode = nodes.length === 1 && doubts.length + operation.failed.length === 0
  if (isOnlyNode && (await coverage()).length === 0) return nodes[0]!
  // Unlike a find, this needs only the permission to publish.
  const call = { op: 'cancel', topic, publish_id: publishId, dry_run: true } as const
  const answer = await search(operation, call, { ignoresDeparted: true }).catch(
    (error: unknown) => {
      // A node that does not respond is not a reason to add the message to another.
      const hasFailed = error instanceof AdminError && error.code === 'INCOMPLETE'
      throw hasFailed ? cannotTell(publishId, error.result!) : error
    },
  )
  if (answer.scope === 'cluster') return { node: answer.asked, cluster: 'true' }
  if (!isDecisive(answer) && doubts.length > 0)
    throw cannotTell(publishId, withFailures(operation.result([]), doubts, 'message'))
  if (answer.outcome !== 'absent') return { node: answer.node }
  // A peer that discovery has not listed may lack the topic.
  const having = nodes.filter(({ node }) => operation.discovered!.addresses.includes(node))
  const open = having.filter(({ isDraining }) => !isDraining)
  return homeOf(key, open.length > 0 ? open : having)!
}

/** Any node forwards a replacement, unless it is draining or cut off from the others. */
function bestForwarderFirst(a: Described, b: Described): number {
  return (
    Number(a.isDraining) - Number(b.isDraining) || (b.peers?.length ?? 0) - (a.peers?.length ?? 0)
  )
}
