// Replicated topics of messages. Each node gets its own keys, since 0.9.0 kept the order only within a node's log.

import { Consumer } from '@tsq/client'
import type { NsqdProcess } from '@tsq/testing'
import type { ReplicatedCluster } from '@tsq/testing/cluster'

import type { Workload } from './workload.ts'

/** One channel keeps up, and the other keeps every message pending until the end. */
export const CHANNELS = ['live', 'paused'] as const
export const ORDERED = { order_by: 'json:/key', dedupe_by: 'json:/id', dedupe_for: '1h' }

export async function createTopic(node: NsqdProcess, topic: string, settings = {}): Promise<void> {
  await node.createTopic(topic, ...CHANNELS)
  if (Object.keys(settings).length > 0) await node.configureTopic(topic, settings)
  await node.postOk(`/channel/pause?topic=${topic}&channel=paused`)
}

export function publishTo(node: NsqdProcess, workload: Workload, log = node.name): void {
  workload.write(log, ['a', 'b'], (id, key) =>
    node.publish(workload.name, JSON.stringify({ id, key })),
  )
}

export function consume(
  cluster: ReplicatedCluster,
  topic: string,
  channel: string,
  { checker }: Workload,
): Consumer {
  const consumer = new Consumer({
    topic,
    channel,
    nsqd: cluster.addresses,
    maxInFlight: 100,
    reconnectMaxMs: 1_000,
  })
  // Nodes stop and vanish.
  consumer.on('error', () => {})
  consumer.run((message) => {
    const { id } = message.json<{ id: string }>()
    // Without ids, a repeated publish is stored again.
    checker.deliver(channel, id, topic === 'plain' ? {} : { messageId: message.id })
    checker.finish(channel, id)
  })
  return consumer
}
