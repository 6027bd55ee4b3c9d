// What a topology file gives its topics without stating it.

import type { TopicSummary } from '@tsq/admin/api'
import { isKeptTopic } from '@tsq/broker'

import type { NodeSettings, RunningCluster } from './running.ts'
import type { Settings, WantedTopic } from './topology.ts'

/** The level of durability of a topic that states none. Undefined if the nodes have no such setting. */
export function defaultLevel(cluster: RunningCluster): string | undefined {
  if (!cluster.hasLevels) return undefined
  return cluster.replicates ? 'replicated' : 'synced'
}

/**
 * The settings of an existing topic, with the default level if the topic is below that and nobody has
 * chosen its level.
 *
 * @param resets whether values that the file lacks are removed, so that they are no choice.
 */
export function withDefaultLevel(
  cluster: RunningCluster,
  { name, settings }: WantedTopic,
  running: TopicSummary,
  nodes: readonly NodeSettings[],
  resets: boolean,
): Settings {
  const level = defaultLevel(cluster)
  if (level === undefined || 'durability' in settings || isKeptTopic(name)) return settings
  const isChosen = nodes.some(
    ({ own, from, declared = [] }) =>
      'durability' in from || ('durability' in own && (!resets || declared.includes('durability'))),
  )
  const isEnough = running.durability === 'replicated' || running.durability === level
  return isChosen || isEnough ? settings : { ...settings, durability: level }
}

/** Whether a value that the file lacks is one that applying the file has given the topic. */
export function isImplied({ settings }: WantedTopic, name: string, value: string): boolean {
  if (name === 'durability') return value !== 'written'
  return name === 'partitions' && (value === '1' || hasKeysOrIds(settings))
}

function hasKeysOrIds(settings: Readonly<Record<string, string | null>>): boolean {
  return ['order_by', 'dedupe_by'].some((name) => (settings[name] ?? 'off') !== 'off')
}
