// Hot: runs for every publish with a key.
//
// A publisher gives a key in order to get an order. See docs/dev/delivery.md#keys-that-order-nothing.

import { type Broker, PublishFailure, type Topic } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

export interface KeyHost {
  readonly broker: Broker
  readonly lookupds?: {
    readonly asksForSettings: boolean
    pendingSettings(topic: Topic): Promise<void> | undefined
  }
}

/**
 * Why a message with a key must not be published to a topic; undefined if it may be.
 *
 * @returns a promise while the node is asking other nodes for the topic's settings. Call again once it resolves.
 */
export function whyKeyIsUnused(host: KeyHost, name: TopicName): string | Promise<void> | undefined {
  const { broker, lookupds } = host
  if (broker.settingsOf(name).takesKeys) return undefined
  let topic: Topic | undefined
  try {
    topic = broker.find(name) ?? openIfKnownElsewhere(host, name)
  } catch (error) {
    // The publish fails for the same reason, and reports it.
    if (error instanceof PublishFailure) return undefined
    throw error
  }
  if (topic?.settings.takesKeys === true) return undefined
  return (
    (topic && lookupds?.pendingSettings(topic)) ??
    `the key orders nothing, because topic ${name} has no order_by; omit the key, or set order_by = "key" in the topology file, or run "tsq topic set ${name} order_by=key"`
  )
}

/** A refused publish creates its topic only if nothing else can bring the topic's settings to this node. */
function openIfKnownElsewhere({ broker, lookupds }: KeyHost, name: TopicName): Topic | undefined {
  broker.checkExists(name)
  const mayBeKnown =
    broker.replicated.areClosed || (broker.catalog?.has(name) ?? lookupds?.asksForSettings === true)
  return mayBeKnown ? broker.topicForClient(name) : undefined
}
