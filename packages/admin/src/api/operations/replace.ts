// Replaces a message on the node that has its publish id.

import type { PlainTimes } from '@tsq/protocol/calls'

import { readAs } from '../../responses/fields.ts'
import { REPLACED } from '../../responses/messages.ts'
import { homeAmong, locate } from '../../search/index.ts'
import { invalid } from '../arguments.ts'
import { incompleteLists } from '../departed.ts'
import { AdminError } from '../error.ts'
import type { Replaced, ReplaceOptions } from '../job-types.ts'
import { type Described, topologyOf } from '../members/topology.ts'
import { incomplete, type OnNode, type Operation } from '../operation.ts'
import { given } from '../transport.ts'
import type { TotalResult } from '../types.ts'
import { cannotTell } from './one-message.ts'

export async function replace(
  lookup: Operation,
  topic: string,
  publishId: string,
  body: string | Uint8Array,
  { delayMs = 0, key, ttlMs, headers, token, afterRun, ifId, channel }: PlainTimes<ReplaceOptions>,
): Promise<TotalResult<Replaced>> {
  const { node } = await nodeFor(lookup, topic, publishId, key ?? publishId)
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

/** The node that knows the id, or else the one that a `ProducerPool` would choose. */
async function nodeFor(
  operation: Operation,
  topic: string,
  publishId: string,
  key: string,
): Promise<OnNode<Described>> {
  const { nodes, members, isRouted } = await topologyOf(operation, topic)
  if (isRouted) return nodes.toSorted(bestForwarderFirst)[0]!
  const isOnlyNode = nodes.length === 1 && incompleteLists(operation).length === 0
  if (isOnlyNode && (await members.gaps()).length === 0) return nodes[0]!
  const { kind, replies, gaps } = await locate(members.ignoringDeparted(), topic, publishId)
  if (replies[0] !== undefined && kind === 'unknown')
    operation.warnings.push(
      `another node may have a later message ${publishId}: ${gaps.join('; ')}`,
    )
  if (replies[0] !== undefined) return nodes.find(({ node }) => node === replies[0]!.node)!
  if (operation.failed[0]?.code.startsWith('INVALID_') === true)
    invalid(operation.failed[0].message, operation.result([]))
  // A node that does not respond is not a reason to add the message to another.
  if (kind === 'unknown') throw cannotTell(operation, { publishId }, gaps)
  const having = nodes.filter(
    ({ node }) =>
      !operation.absent.some((one) => one.node === node && one.code === 'TOPIC_NOT_FOUND'),
  )
  operation.expectTarget(having, topic)
  return homeAmong(having, key)
}

/** Any node forwards a replacement, unless it is draining or cut off from the others. */
function bestForwarderFirst(a: Described, b: Described): number {
  return (
    Number(a.isDraining) - Number(b.isDraining) || (b.peers?.length ?? 0) - (a.peers?.length ?? 0)
  )
}
