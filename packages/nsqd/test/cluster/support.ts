// Clients for tests of single situations on the simulated cluster.

import assert from 'node:assert/strict'

import { SEED } from '@tsq/testing'
import type { ChannelName } from '@tsq/protocol'

import { TOPIC } from './simulation/clients.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import type { Flags, SimulatedNode } from './simulation/node.ts'

export const CHANNEL = 'c' as ChannelName

/** Three nodes with an ordered, deduplicated topic and one channel, and by default a local topic in use. */
export async function clusterWith(
  values: object,
  flags: Flags = {},
  hasLocalTopic = true,
): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(SEED)
  if (hasLocalTopic) cluster.useLocalTopic()
  return withTopic(await cluster.withNodes(3, flags), values)
}

/** The same topic in the logs of three nodes that have streams, and move nothing by themselves yet. */
export async function justUpgradedWith(values: object, flags?: Flags): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(SEED)
  cluster.holdsMoves = true
  cluster.useLocalTopic()
  return withTopic(await cluster.withNodes(3, flags), values)
}

async function withTopic(cluster: SimulatedCluster, values: object): Promise<SimulatedCluster> {
  const settings = { order_by: 'json:/key', dedupe_by: 'json:/id', dedupe_count: 1_000 }
  await cluster.change({ kind: 'set', values: { ...settings, ...values } })
  await cluster.change({ kind: 'create', channel: CHANNEL })
  await cluster.timeline.pass(1_000)
  return cluster
}

/** Resolves to whether it was acknowledged. */
export function publishTo(
  { timeline }: SimulatedCluster,
  node: SimulatedNode,
  body: { id: number; key: number; padding?: string },
): Promise<boolean> {
  const response = new Promise<boolean>((resolve) => {
    const connection = node.connect({
      onOk: () => {
        resolve(true)
        connection.destroy()
      },
      onClosed: () => resolve(false),
    })
    connection.send(`PUB ${TOPIC}\n`, JSON.stringify(body))
  })
  return timeline.wait(response)
}

export interface Delivery {
  readonly id: number
  readonly node: SimulatedNode
  readonly respond: (command: 'FIN' | 'REQ' | 'TOUCH') => void
}

/** Subscribes on every listening node. Returns the list to which deliveries are added. */
export function subscribe(
  { listening }: Pick<SimulatedCluster, 'listening'>,
  handle: (delivery: Delivery) => void = () => undefined,
  channel: string = CHANNEL,
): Delivery[] {
  const deliveries: Delivery[] = []
  for (const node of listening) {
    const connection = node.connect({
      onMessage: (messageId, body) => {
        const respond = (command: string): void =>
          connection.send(`${command} ${messageId}${command === 'REQ' ? ' 0' : ''}\n`)
        deliveries.push({ id: JSON.parse(body).id, node, respond })
        handle(deliveries.at(-1)!)
      },
      onClosed: () => undefined,
    })
    connection.send(`SUB ${TOPIC} ${channel}\nRDY 100\n`)
  }
  return deliveries
}

export const idsOf = (deliveries: readonly Delivery[]): number[] => deliveries.map(({ id }) => id)

export const leaderOf = ({ listening }: SimulatedCluster, shard = 0): SimulatedNode | undefined =>
  listening.find(({ coordinator }) => coordinator.leads(shard))

/** The leader of the topic's first partition. */
export function homeOf(
  cluster: SimulatedCluster,
  topic: string = TOPIC,
): SimulatedNode | undefined {
  const [partition] = cluster.listening[0]!.coordinator.catalog.get(topic)?.layout?.partitions ?? []
  return partition && leaderOf(cluster, partition.shard)
}

/** Returns once NATS has stored `count` records of shard 0 that contain the text, before its response reaches the leader. */
export async function untilStored({ timeline, nats }: SimulatedCluster, text: string, count = 1) {
  const { records } = nats.shards.byName.get('0')!
  const isStored = () => [...records.values()].filter((one) => one.includes(text)).length >= count
  assert.ok(await timeline.until(isStored, 2_000, 0.5), `${text} is not stored`)
}

/** Publishes without waiting. Returns the list to which the response is added. */
export function beginPublish(node: SimulatedNode, id: number): string[] {
  const responses: string[] = []
  node
    .connect({ onOk: () => responses.push('OK'), onClosed: () => responses.push('closed') })
    .send(`PUB ${TOPIC}\n`, JSON.stringify({ id, key: 0 }))
  return responses
}
