import { readAs } from '../../responses/fields.ts'
import { SETTINGS } from '../../responses/settings.ts'
import { invalid } from '../arguments.ts'
import type { Operation } from '../operation.ts'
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

/** One sentence for the user who is about to set the filter. */
export function describeFilterPreview({ waiting, skipped, unchecked }: FilterPreview): string {
  const more = unchecked === 0 ? '' : `, and perhaps some of the ${unchecked} that were not checked`
  return `the filter skips ${skipped} of ${waiting} waiting messages${more}`
}
