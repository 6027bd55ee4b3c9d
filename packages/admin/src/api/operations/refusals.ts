// Nodes share no transaction. So that a change which one refuses is not made on the others, all of
// them are first asked with a dry run. See docs/dev/calls-across-nodes.md#every-node-is-asked-before-any-is-changed.

import { AdminError } from '../error.ts'
import { Operation } from '../operation.ts'
import type { Params } from '../transport.ts'
import type { AdminResult, NodeFailure } from '../types.ts'

const REFUSALS = new Set([
  'CHANNEL_FULL',
  'INVALID_SCHEDULE',
  'INVALID_SETTING',
  'SETTINGS_DAMAGED',
  'TOPIC_PROTECTED',
  'WOULD_DISCARD',
])

/** Whether a node has rejected the change itself, as opposed to failing to make it. */
export function isRefusal({ kind, code, isDenied }: NodeFailure): boolean {
  return kind === 'nsqd' && (isDenied === true || REFUSALS.has(code))
}

/** Records the refusals of a dry run, and returns whether there were any. The change itself reports other failures. */
export function takeRefusals(operation: Operation, dryRun: Operation): boolean {
  const refusals = dryRun.failed.filter(isRefusal)
  operation.failed.push(...refusals)
  return refusals.length > 0
}

/** For a change that NSQ's nsqd would misread, and has no dry run for. @throws {AdminError} `NOT_SUPPORTED` */
export async function requireOnAll(
  { transport, isWholeCluster }: Operation,
  nodes: readonly string[],
  feature: string,
  description: string,
): Promise<void> {
  const features = await new Operation(transport, isWholeCluster).features(nodes)
  const lacking = nodes.filter((node) => features.get(node)?.includes(feature) === false)
  if (lacking.length === 0) return
  throw new AdminError(
    'NOT_SUPPORTED',
    `${description}: not supported by ${lacking.join(', ')}; replace NSQ's nsqd with tsq's first`,
  )
}

/**
 * For each node, the parameters that let a change of settings discard stored data. A node of 0.9.0
 * needs none, and would refuse them.
 *
 * @param nodes those on which it may.
 */
export async function allowDiscarding(
  { transport, isWholeCluster }: Operation,
  nodes: readonly string[],
): Promise<(node: string) => Params> {
  const features = await new Operation(transport, isWholeCluster).features(nodes)
  return (node): Params => (features.get(node)?.includes('discard') ? { discard: 'true' } : {})
}

/** @throws {AdminError} `WOULD_DISCARD` if no node has made a change, because it would discard stored data. */
export function throwIfDiscarding(result: AdminResult): void {
  const refusals = result.failed.filter(({ code }) => code === 'WOULD_DISCARD')
  if (result.nodes.length > 0 || refusals.length === 0) return
  const reasons = new Set(refusals.map(({ message }) => message))
  throw new AdminError('WOULD_DISCARD', [...reasons].join('; '), result)
}
