// Nodes that do not replicate cannot count a rate together, so each is told how many they are.

import { readAs, type TypeOf } from '../../responses/fields.ts'
import { DECLARED } from '../../responses/settings.ts'
import type { OnNode, Operation } from '../operation.ts'
import type { EffectiveSettings } from '../types.ts'

type Names = { readonly topic: string; readonly channel: string }

/** What a node has responded to a declaration. */
interface DeclaredOn {
  readonly settings: Readonly<Record<string, unknown>>
  readonly incarnation?: string | undefined
}

export function isInCatalog({ incarnation }: Pick<DeclaredOn, 'incarnation'>): boolean {
  return incarnation?.startsWith('catalog.') === true
}

export async function divideRate(
  operation: Operation,
  names: Names,
  nodes: readonly OnNode<DeclaredOn>[],
): Promise<void> {
  const down = operation.failed.filter(({ kind }) => kind === 'nsqd').length
  const seesAll = operation.transport.lookupds.length > 0 && operation.failed.length === 0
  const counts = new Map<string, number>()
  for (const { node, settings, incarnation } of nodes) {
    const isReplicated = isInCatalog({ incarnation })
    const count = isReplicated ? 1 : nodes.length + down
    const known = Number(settings['rate_nodes'])
    const isOutdated = count > known || (count < known && (seesAll || isReplicated))
    if (settings['rate_scope'] === 'cluster' && isOutdated) counts.set(node, count)
  }
  await operation.each([...counts.keys()], async (node) => {
    const { warnings } = await declareOn(operation, node, names, { rate_nodes: counts.get(node) })
    operation.warnings.push(...warnings)
  })
}

/**
 * Divides the rate that an operator has just given a queue, which the application would do only at
 * its next start.
 *
 * @param changed the nodes' responses to the change.
 */
export async function divideOperatorsRate(
  operation: Operation,
  topic: string,
  channel: string | undefined,
  changed: readonly OnNode<EffectiveSettings>[],
): Promise<void> {
  const queuesOf = ({ declared = [], channels }: EffectiveSettings): string[] => {
    if (channel !== undefined) return declared.includes('rate_scope') ? [channel] : []
    if (!declared.includes('track_ids')) return []
    return Object.keys(channels).filter((name) => channels[name]!['rate_scope'] === 'cluster')
  }
  for (const name of new Set(changed.flatMap(queuesOf))) {
    const having = changed.filter((one) => queuesOf(one).includes(name)).map(({ node }) => node)
    if (having.length < 2) continue
    const names = { topic, channel: name }
    // An empty declaration changes nothing, and tells whether the node replicates the topic.
    const nodes = await operation.each(having, (node) => declareOn(operation, node, names, {}))
    await divideRate(operation, names, nodes)
  }
}

async function declareOn(
  { transport }: Operation,
  node: string,
  params: Names,
  settings: object,
): Promise<TypeOf<typeof DECLARED>> {
  const body = JSON.stringify({ settings })
  const request = { method: 'PUT', path: '/channel/declare', params, body } as const
  return readAs(DECLARED, await transport.request(node, request))
}
