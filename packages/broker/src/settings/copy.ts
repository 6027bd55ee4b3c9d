// A topic's overrides as they pass from one node to another. See docs/dev/delivery.md#settings-without-nats.

import { type ChannelName, isEphemeralName, isObject, isValidName } from '@tsq/protocol'

type Fields = Readonly<Record<string, unknown>>

export interface SettingsCopy {
  /** How many changes have led to these values. */
  readonly revision: number
  readonly topic: Fields
  readonly channels: Readonly<Record<string, Fields>>
}

/** The pauses that were meant for the whole cluster, and so also for nodes that get the topic later. */
export interface SharedPauses {
  readonly topic: boolean
  readonly channels: readonly ChannelName[]
}

/** Undefined if it has the wrong shape, or pauses nothing durable. */
export function sharedPausesIn(value: unknown): SharedPauses | undefined {
  if (!isObject(value) || !Array.isArray(value['channels'])) return undefined
  const topic = value['topic'] === true
  const channels = value['channels'].filter(
    (name): name is ChannelName =>
      typeof name === 'string' && isValidName(name) && !isEphemeralName(name),
  )
  return topic || channels.length > 0 ? { topic, channels } : undefined
}

export function isRevision(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}

/** Undefined unless it has the right shape. The values are validated when a topic takes them. */
export function settingsCopyIn({ revision, topic, channels }: Fields): SettingsCopy | undefined {
  if (!isRevision(revision) || !isObject(topic) || !isObject(channels)) return undefined
  const entries = Object.entries(channels)
  if (!entries.every(([name, values]) => isValidName(name) && isObject(values))) return undefined
  // A node without the catalog would refuse every publish.
  const { partitions: _, ...others } = topic
  const durable = entries.filter(([name]) => !isEphemeralName(name))
  return {
    revision,
    topic: others,
    channels: Object.fromEntries(durable) as SettingsCopy['channels'],
  }
}

/** Positive if `a` is newer. A file may lack its revision, so at the same revision the one with more values is. */
export function compareCopies(a: SettingsCopy, b: SettingsCopy): number {
  return a.revision - b.revision || sizeOf(a) - sizeOf(b)
}

function sizeOf({ topic, channels }: SettingsCopy): number {
  return [topic, ...Object.values(channels)].flatMap((values) => Object.keys(values)).length
}
