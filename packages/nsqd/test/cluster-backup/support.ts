import assert from 'node:assert/strict'

import { BackupTool, type ClusterRestoreOptions } from '@tsq/cluster/testing'
import { SEED } from '@tsq/testing'

import { TOPIC } from '../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import { CHANNEL, publishTo } from '../cluster/support.ts'

export const KEYS = 5

export const range = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, i) => from + i)

/** A NATS cluster that has nothing, and no nodes. */
export const emptyCluster = (offset = 1) => new SimulatedCluster(SEED + offset)

export async function startNodes(cluster: SimulatedCluster): Promise<void> {
  for (let i = 0; i < 2; i++) cluster.add()
  assert.ok(await cluster.timeline.until(() => cluster.listening.length === 2, 10_000))
}

export async function publish(cluster: SimulatedCluster, ids: number[], padding = '') {
  for (const id of ids) {
    const node = cluster.listening[id % cluster.listening.length]!
    assert.ok(await publishTo(cluster, node, { id, key: id % KEYS, padding }), `message ${id}`)
  }
}

export function backUp({ nats, timeline }: SimulatedCluster, tool = new BackupTool(nats)) {
  return timeline.wait(tool.backUp())
}

export function restore(
  { nats, timeline }: SimulatedCluster,
  file: Buffer,
  options: Partial<ClusterRestoreOptions> = {},
) {
  return timeline.wait(new BackupTool(nats).restore(file, options), 300_000)
}

/** Finishes what arrives within the time. Returns the ids in the bodies, and the message ids. */
export async function consume(
  { listening, timeline }: SimulatedCluster,
  ms = 2_000,
  topic: string = TOPIC,
  channel: string = CHANNEL,
) {
  const ids: number[] = []
  const messageIds: string[] = []
  const connections = listening.map((node) => {
    const connection = node.connect({
      onMessage: (id, body) => {
        ids.push(JSON.parse(body).id)
        messageIds.push(id)
        connection.send(`FIN ${id}\n`)
      },
      onClosed: () => undefined,
    })
    connection.send(`SUB ${topic} ${channel}\nRDY 10\n`)
    return connection
  })
  await timeline.pass(ms)
  for (const connection of connections) connection.destroy()
  return { ids, messageIds }
}

const byKey = (all: number[]) => all.toSorted((a, b) => (a % KEYS) - (b % KEYS))

/** Exactly these messages, once each, and each key's in this order. */
export function assertDelivered({ ids }: { ids: number[] }, expected: number[]): void {
  assert.deepEqual(byKey(ids), byKey(expected))
}
