// Without the catalog: copies a topic's settings to the nodes that have had none of its messages.
// See docs/dev/delivery.md#settings-without-nats.

import { isEphemeralName } from '@tsq/protocol'

import { readAs } from '../../responses/fields.ts'
import { SETTINGS_COPY_STATE } from '../../responses/settings.ts'
import type { Json } from '../../shapes.ts'
import { type OnNode, Operation } from '../operation.ts'

const COPIES = 'settings_copy'
const PATH = '/topic/settings/copy'

export interface Change {
  readonly topic: string
  /** The nodes that have the topic. */
  readonly having: readonly string[]
  /** Those of them that made the change. */
  readonly changed: readonly string[]
  /** Whether to create the topic on the other nodes. */
  readonly creates: boolean
}

/**
 * Returns the unlisted nodes that have the new settings, or undefined if settings are not copied for this topic. A node that is
 * missed causes a warning and no failure, since it has no messages to which the old settings would apply.
 */
export async function spreadSettings(
  operation: Operation,
  { topic, having, changed, creates }: Change,
): Promise<string[] | undefined> {
  if (!operation.isWholeCluster || isEphemeralName(topic)) return undefined
  // A node that answers for all has written the change to the catalog, or has said why not.
  if (operation.transport.scope === 'cluster') return undefined
  const step = new Operation(operation.transport, true)
  const able = async (nodes: readonly string[]): Promise<string[]> =>
    [...(await step.features(nodes))].flatMap(([node, list]) => (list.includes(COPIES) ? node : []))
  const copies = await step.read(await able(having), PATH, { topic }, copyIn)
  const [source] = copies
    .filter(({ node, isDamaged }) => changed.includes(node) && !isDamaged)
    .toSorted((a, b) => b.revision - a.revision)
  if (source === undefined || source.isReplicated) return undefined

  const unlisted = copies.filter(({ isUnlisted }) => isUnlisted)
  const isCurrent = ({ node, revision }: OnNode<Copy>): boolean =>
    changed.includes(node) && revision === source.revision
  const others = creates ? (await step.discover()).filter((node) => !having.includes(node)) : []
  const ableOthers = await able(others)
  const targets = [
    ...unlisted.filter((one) => !isCurrent(one)).map(({ node }) => node),
    ...ableOthers,
  ]
  const written = await step.each(targets, async (node) => {
    const request = { method: 'PUT', path: PATH, params: { topic }, body: source.body } as const
    const copy = copyIn(await step.transport.request(node, request))
    operation.warnings.push(...copy.warnings.map((text) => `${node}: ${text}`))
    return copy
  })

  for (const { node, message } of step.failed) {
    if (operation.failed.some((one) => one.node === node)) continue
    operation.warnings.push(`${node} may lack the settings of ${topic}: ${message}`)
  }
  const ofNsq = others.filter(
    (node) => !ableOthers.includes(node) && !step.failed.some((one) => one.node === node),
  )
  if (ofNsq.length > 0) {
    operation.warnings.push(
      `${ofNsq.join(', ')} does not support settings, and would run ${topic} without them`,
    )
  }
  const hasLookupd = operation.transport.lookupds.length > 0
  if (creates && hasLookupd && !source.asksPeers) {
    operation.warnings.push(
      "a node that joins later will not get these settings, because the nodes require credentials: repeat the command before it takes publishes, or use the configuration file for a topic's own settings",
    )
  }
  const current = [...unlisted.filter(isCurrent), ...written].map(({ node }) => node).toSorted()
  return hasLookupd || current.length > 0 ? current : undefined
}

/**
 * Lists a topic on these nodes if it is unlisted on all that have it, because no consumer could find
 * it. That happens after `tsq tail`, and when its listed nodes are gone.
 *
 * @returns the nodes that it has listed.
 */
export async function listIfHidden(
  operation: Operation,
  topic: string,
  having: readonly string[],
  nodes: readonly string[] = having,
): Promise<string[]> {
  if (having.length === 0 || !operation.areUnlisted(having)) return []
  return (await operation.postAll(nodes, '/topic/create', { topic })).map(({ node }) => node)
}

interface Copy {
  readonly revision: number
  readonly body: string
  readonly isUnlisted: boolean
  readonly isReplicated: boolean
  readonly isDamaged: boolean
  readonly asksPeers: boolean
  readonly warnings: readonly string[]
}

function copyIn(json: Json): Copy {
  const state = readAs(SETTINGS_COPY_STATE, json)
  const { revision } = state
  return {
    revision,
    body: JSON.stringify({ revision, topic: json['topic'], channels: json['channels'] }),
    isUnlisted: state.unlisted,
    isReplicated: state.replicated,
    isDamaged: state.damaged,
    asksPeers: state.asks_peers,
    warnings: state.warnings ?? [],
  }
}
