// With several partitions, the topic's key chooses each message's partition. So that key cannot change, and no channel can have
// another. One partition has no such rule. See docs/dev/partitions.md#one-partition.

import type { LocalChannel, LocalScope, LocalTopic, Settings } from './catalog/changes.ts'
import { impliedIn, settingsOf, type TopicEntry } from './catalog/entry.ts'
import type { Peers } from './peers/peers.ts'

/** Whether the rule holds for this many partitions. A node of the previous release relies on it for one partition too. */
export function fixesKeys(peers: Peers, count: number): boolean {
  return count > 1 || (count === 1 && peers.lacking('homes').length > 0)
}

/** Ends the sentence of a refusal that only such nodes cause. */
export function untilUpgraded(peers: Peers): string {
  return `until these nodes are upgraded: ${peers.lacking('homes').join(', ')}`
}

/**
 * The topic as it must be once its keys are fixed. Its configured values then belong to the catalog too.
 *
 * @param given the settings that are being set.
 */
export function withFixedKeys(topic: LocalTopic, given: Settings): LocalTopic {
  return { ...('order_by' in given ? topic : withOrderOnTopic(topic)), configured: undefined }
}

/** A topic with one partition, as the catalog and this node's configuration file have it. */
export function topicIn(entry: TopicEntry, here: LocalTopic): LocalTopic {
  const configured = (here.configured ?? []).map((name) => [name, here.settings[name]!] as const)
  return {
    settings: { ...settingsOf(entry), ...Object.fromEntries(configured) },
    isPaused: entry.paused?.value === true,
    channels: entry.channels
      .filter(({ created }) => created !== undefined)
      .map((one) => ({
        name: one.name,
        settings: settingsOf(one),
        isPaused: one.paused?.value === true,
        implied: impliedIn(one),
      })),
  }
}

const orderOf = ({ settings }: LocalScope): unknown => settings['order_by'] ?? 'off'

/** Whether the topic, with the settings that are being set, or one of its channels has an order. */
export function isOrdered(topic: LocalTopic, given: Settings = {}): boolean {
  const changed = { ...topic, settings: { ...topic.settings, ...given } }
  return [changed, ...topic.channels].some((scope) => orderOf(scope) !== 'off')
}

/** A queue has its order on its channel. This moves such an order to the topic, and leaves the other channels without one. */
function withOrderOnTopic(topic: LocalTopic): LocalTopic {
  const ordered = topic.channels.find((channel) => orderOf(channel) !== 'off')
  if (ordered === undefined || orderOf(topic) !== 'off') return topic
  return {
    ...topic,
    settings: { ...topic.settings, order_by: ordered.settings['order_by']! },
    channels: topic.channels.map((one) => withImplied(one, 'order_by', 'off')),
  }
}

/** A value that the channel has already stays as it is. */
export function withImplied(channel: LocalChannel, name: string, value: string): LocalChannel {
  const { settings, implied = [] } = channel
  if (name in settings) return channel
  return { ...channel, settings: { [name]: value, ...settings }, implied: [...implied, name] }
}
