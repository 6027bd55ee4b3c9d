// Gives the copy of a channel the settings of its source.

import { SourceError } from '../../http/upstream-error.ts'
import { readAs } from '../../responses/fields.ts'
import { SETTINGS } from '../../responses/settings.ts'
import { type Json, objectIn } from '../../shapes.ts'
import type { OnNode, Operation } from '../operation.ts'
import { type Params, targetParams } from '../transport.ts'
import type { NodeState } from './moving.ts'
import { channelsIn } from './stats.ts'

const PATH = '/topic/settings'
/** These could discard the destination's backlog, or forbid that, so they are set only once the copy has replaced it. */
const DISCARDING = new Set(['max_depth', 'when_full', 'ttl', 'when_expired', 'filter', 'protected'])
const NEEDS_MANAGE = 'because that needs the permission "manage"'

type Change = OnNode<{ readonly values: Readonly<Record<string, unknown>> }>

/** For each node, the overrides of the source that the destination does not have itself. */
export async function settingsToCopy(
  operation: Operation,
  states: readonly OnNode<NodeState>[],
  topic: string,
  source: string,
  destination: string,
): Promise<Change[]> {
  const hasSource = states.filter(({ stats }) =>
    channelsIn(stats).some(({ name }) => name === source),
  )
  const nodes = hasSource.map(({ node }) => node)
  const changes = await operation.each(nodes, async (node) => {
    const read = (channel?: string) =>
      operation.transport.request(node, {
        method: 'GET',
        path: PATH,
        params: targetParams(topic, channel),
      })
    const ofTopic = await read().catch((error: unknown): Json => {
      // A subscriber may copy its channel, but not read the topic's settings.
      if (!isForbidden(error)) throw error
      operation.warnings.push(`${node}: any settings of ${source} are not copied, ${NEEDS_MANAGE}`)
      return {}
    })
    const overrides = readAs(SETTINGS, ofTopic).channels
    const ofChannel = (name: string) =>
      Object.hasOwn(overrides, name) ? objectIn(overrides[name], name) : {}
    const entries = Object.entries(ofChannel(source)).filter(
      ([name]) => !(name in ofChannel(destination)),
    )
    const values = Object.fromEntries(entries)
    // A copy often has no consumer. Once it was full, the topic would refuse all publishes.
    const isLimited =
      'max_depth' in values && values['max_depth'] !== 0 && values['max_depth'] !== '0'
    const whenFull = async (): Promise<unknown> =>
      ofChannel(destination)['when_full'] ??
      readAs(SETTINGS, await read(source)).settings['when_full']
    if (isLimited && (await whenFull()) === 'refuse') {
      operation.warnings.push(
        `max_depth of ${source} is not copied, because a full ${destination} would stop all publishes`,
      )
      delete values['max_depth']
    }
    return { values }
  })
  return changes.filter(({ values }) => Object.keys(values).length > 0)
}

/**
 * Splits the changes into those to make before the destination is moved, and those to make after.
 *
 * @param exists whether a node has the destination.
 */
export function splitAtMove(
  changes: readonly Change[],
  exists: (node: string) => boolean,
): [before: Change[], after: Change[]] {
  const select = (isBefore: boolean): Change[] =>
    changes.flatMap(({ node, values }) => {
      const entries = Object.entries(values).filter(
        ([name]) => (exists(node) && !DISCARDING.has(name)) === isBefore,
      )
      return entries.length === 0 ? [] : [{ node, values: Object.fromEntries(entries) }]
    })
  return [select(true), select(false)]
}

/**
 * Removes the copied settings if every node refused the move. Otherwise they stay, with a warning: the change may be shared
 * through the catalog, and a node that has the copy needs them.
 */
export async function undoSettings(
  operation: Operation,
  changes: readonly Change[],
  moved: readonly OnNode<object>[],
  topic: string,
  channel: string,
): Promise<void> {
  const unmoved = changes.filter(({ node }) => !moved.some((one) => one.node === node))
  // After any other failure, the channel may have been moved.
  const isRefused =
    moved.length === 0 && operation.failed.every(({ code }) => code === 'CHANNEL_FULL')
  const removals = unmoved.map(({ node, values }) => ({
    node,
    values: Object.fromEntries(Object.keys(values).map((name) => [name, null])),
  }))
  const undone = isRefused ? await copySettings(operation, removals, topic, channel, 'undo') : []
  for (const { node, values } of unmoved) {
    if (undone.includes(node)) continue
    const names = Object.keys(values).join(', ')
    operation.warnings.push(`${node}: ${channel} may have kept the copied settings ${names}`)
  }
}

/** Returns the nodes that made the change, or on which the user may not make any. */
export async function copySettings(
  operation: Operation,
  changes: readonly Change[],
  topic: string,
  channel: string,
  step = 'settings',
  consentFor: (node: string) => Params = () => ({}),
): Promise<string[]> {
  if (changes.length === 0) return []
  const params = { ...targetParams(topic, channel), ...operation.scope(step) }
  const bodies = new Map(changes.map(({ node, values }) => [node, JSON.stringify(values)]))
  const changed = await operation.each([...bodies.keys()], (node) =>
    operation.transport
      .request(node, {
        method: 'PUT',
        path: PATH,
        params: { ...params, ...consentFor(node) },
        body: bodies.get(node)!,
      })
      .then(() => ({}))
      .catch((error: unknown) => {
        // With `publish_only`, a subscriber may read the settings, but not change them.
        if (!isForbidden(error)) throw error
        if (step !== 'undo')
          operation.warnings.push(`${node}: no settings are copied to ${channel}, ${NEEDS_MANAGE}`)
        return {}
      }),
  )
  return changed.map(({ node }) => node)
}

function isForbidden(error: unknown): boolean {
  return error instanceof SourceError && error.status === 403
}
