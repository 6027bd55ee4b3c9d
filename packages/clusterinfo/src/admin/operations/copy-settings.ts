// Gives the copy of a channel the settings of its source.

import { objectIn } from '../../shapes.ts'
import type { OnNode, Operation } from '../operation.ts'
import { targetParams } from '../transport.ts'
import type { NodeState } from './moving.ts'
import { channelsIn } from './stats.ts'

const PATH = '/topic/settings'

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
    const overrides = objectIn((await read())['channels'] ?? {}, 'channels')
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
      objectIn((await read(source))['settings'], 'settings')['when_full']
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

export async function copySettings(
  operation: Operation,
  changes: readonly Change[],
  topic: string,
  channel: string,
): Promise<void> {
  if (changes.length === 0) return
  const params = { ...targetParams(topic, channel), ...operation.scope('settings') }
  const bodies = new Map(changes.map(({ node, values }) => [node, JSON.stringify(values)]))
  await operation.each([...bodies.keys()], (node) =>
    operation.transport.request(node, {
      method: 'PUT',
      path: PATH,
      params,
      body: bodies.get(node)!,
    }),
  )
}
