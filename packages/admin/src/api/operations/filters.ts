import { readAs } from '../../responses/fields.ts'
import { SETTINGS } from '../../responses/settings.ts'
import { invalid } from '../arguments.ts'
import { nodesAway } from '../departed.ts'
import { AdminError } from '../error.ts'
import { Operation } from '../operation.ts'
import { describeFailures, type Params } from '../transport.ts'
import type { FilterPreview, TotalResult } from '../types.ts'

export async function previewFilter(
  operation: Operation,
  topic: string,
  channel: string,
  filter: string,
): Promise<TotalResult<FilterPreview>> {
  if (typeof filter !== 'string') invalid('filter must be a string')
  const able = await operation.supporting(await operation.topicNodes(topic), 'filter', 'filters')
  const params = { topic, channel, dry_run: 'true', preview: 'true' }
  const body = JSON.stringify({ filter })
  const nodes = await operation.each(able, async (node) => {
    const request = { method: 'PUT', path: '/topic/settings', params, body } as const
    return readAs(SETTINGS, await operation.transport.request(node, request)).preview!
  })
  operation.expectTarget(nodes, topic, channel)
  const total = (name: keyof FilterPreview): number =>
    nodes.reduce((sum, one) => sum + one[name], 0)
  return {
    ...operation.result(nodes),
    waiting: total('waiting'),
    skipped: total('skipped'),
    unchecked: total('unchecked'),
  }
}

/**
 * Without replication, a node that is away would return with its old filter, and skip for good what only
 * the new one matches. That includes a node that has only the topic's settings so far.
 *
 * @param change the request that would set the filter on these nodes.
 * @throws {AdminError} `UNREACHABLE`
 */
export async function refusePartialWidening(
  operation: Operation,
  nodes: readonly string[],
  change: { readonly path: string; readonly params: Params; readonly body: string },
  consentFor: (node: string) => Params = () => ({}),
): Promise<void> {
  const trial = new Operation(operation.transport, operation.isWholeCluster)
  const answers = await trial.each(nodes, (node) => {
    const params = { ...change.params, ...consentFor(node), dry_run: 'true' }
    return trial.transport.request(node, { ...change, method: 'PUT', params })
  })
  if (!answers.some((one) => one['widens_filter'] === true)) return
  const silent = [...operation.failed, ...trial.failed].filter(
    ({ kind, code }) => kind === 'nsqd' && (code === 'UNREACHABLE' || code === 'EXITING'),
  )
  const away = [...silent, ...operation.missed, ...(await nodesAway(operation, undefined))]
  if (away.length === 0) return
  throw new AdminError(
    'UNREACHABLE',
    `nothing was changed, because a node that misses a wider filter would go on skipping messages: ${describeFailures(away)}`,
    { ...operation.result([]), ok: false, failed: away },
  )
}

/** One sentence for the user who is about to set the filter. */
export function describeFilterPreview({ waiting, skipped, unchecked }: FilterPreview): string {
  const more = unchecked === 0 ? '' : `, and perhaps some of the ${unchecked} that were not checked`
  return `the filter skips ${skipped} of ${waiting} unfinished messages${more}`
}
