// A change of a plan that would discard or reorder stored messages.

import { type ChangeOf, labelOf } from './plan.ts'
import type { Settings, Topology } from './topology.ts'

export interface Loss {
  readonly change: ChangeOf<'topic' | 'channel'>
  /** The keys of the file that cause it. */
  readonly keys: readonly string[]
  readonly text: string
  /** Values for those keys that lose nothing, where leaving them out would. */
  readonly instead?: Settings
  /** Set if nsqd would refuse it, because the channel is protected. */
  readonly isRefused?: boolean
}

export function lossLine({ change, text }: Loss): string {
  return `${labelOf(change)}: ${text}`
}

/** The topology without the keys that cause a loss. */
export function withoutLoss(topology: Topology, { change, keys, instead }: Loss): Topology {
  const kept = (settings: Settings): Settings => ({
    ...Object.fromEntries(Object.entries(settings).filter(([name]) => !keys.includes(name))),
    ...instead,
  })
  const topics = topology.topics.map((topic) => {
    if (topic.name !== change.topic) return topic
    if (change.kind === 'topic') return { ...topic, settings: kept(topic.settings) }
    const channels = topic.channels.map((one) =>
      one.name === change.channel
        ? {
            ...one,
            settings: kept(one.settings),
            from: keys.includes('from') ? undefined : one.from,
          }
        : one,
    )
    return { ...topic, channels }
  })
  return { ...topology, topics }
}
