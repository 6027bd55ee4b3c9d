// Hot: runs for every publish with a key, or with an option that needs a setting.
//
// A publisher gives a key in order to get an order. See docs/dev/delivery.md#keys-that-order-nothing.

import { type Broker, PublishFailure, type Topic } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

export type OptionSetting = 'priorities' | 'message_retries'

export interface KeyHost {
  readonly broker: Broker
  readonly lookupds?: {
    readonly asksForSettings?: boolean
    pendingSettings?(topic: Topic): Promise<void> | undefined
  }
}

/**
 * Why a message with a key must not be published to a topic; undefined if it may be.
 *
 * @returns a promise while the node is asking other nodes for the topic's settings. Call again once it resolves.
 */
export function whyKeyIsUnused(host: KeyHost, name: TopicName): string | Promise<void> | undefined {
  const lacking = lacks(host, name, 'order_by')
  if (lacking !== true) return lacking
  return `the key orders nothing, because topic ${name} has no order_by; omit the key, or set order_by = "key" in the topology file, or run "tsq topic set ${name} order_by=key"`
}

/** Like {@link whyKeyIsUnused}, for a message's priority, or its own attempts and retry. */
export function whyOptionIsUnused(
  host: KeyHost,
  name: TopicName,
  setting: OptionSetting,
): string | Promise<void> | undefined {
  const lacking = lacks(host, name, setting)
  if (lacking !== true) return lacking
  const option = setting === 'priorities' ? 'priority' : 'number of attempts or retry delay'
  return `the message's ${option} has no effect, because topic ${name} lacks the setting ${setting}; omit the option, or declare the setting, or run "tsq topic set ${name} ${setting}=yes"`
}

function lacks(
  host: KeyHost,
  name: TopicName,
  setting: OptionSetting | 'order_by',
): true | Promise<void> | undefined {
  const { broker, lookupds } = host
  if (has(broker.settingsOf(name), setting)) return undefined
  let topic: Topic | undefined
  try {
    topic = broker.find(name) ?? openIfKnownElsewhere(host, name)
  } catch (error) {
    // The publish fails for the same reason, and reports it.
    if (error instanceof PublishFailure) return undefined
    throw error
  }
  if (topic !== undefined && has(topic.settings, setting)) return undefined
  return (topic && lookupds?.pendingSettings?.(topic)) ?? true
}

function has(settings: Topic['settings'], setting: OptionSetting | 'order_by'): boolean {
  return setting === 'order_by' ? settings.takesKeys : settings.states(setting)
}

/** A refused publish creates its topic only if nothing else can bring the topic's settings to this node. */
function openIfKnownElsewhere({ broker, lookupds }: KeyHost, name: TopicName): Topic | undefined {
  broker.checkExists(name)
  const mayBeKnown =
    broker.replicated.areClosed || (broker.catalog?.has(name) ?? lookupds?.asksForSettings === true)
  return mayBeKnown ? broker.topicForClient(name) : undefined
}
