// One scenario: a real pool and a real consumer against nsqd's simulated cluster, while its leaders move.

import { Consumer } from '@tsq/client'
import { CLUSTER_ACTIONS, CLUSTER_TOPIC, SimulatedCluster } from '@tsq/nsqd/testing'
import { parseChannelName } from '@tsq/protocol'

import { EventLoop, replace } from '../event-loop.ts'
import { History } from '../history.ts'
import { type Connection, Network } from '../network.ts'
import type { Outcome } from '../scenario.ts'
import { type Invoice, LOCAL_TOPIC, Publisher } from './publisher.ts'

export const CHANNEL = 'work'
const NODE_IDS = [1, 2, 3]
export const ADDRESSES = NODE_IDS.map((nodeId) => `10.0.0.${nodeId}:1`)
/** They move leaders or delay forwarding, and every node stays reachable for clients. */
const MILD_ACTIONS = ['tombstone', 'resize', 'cutDirect', 'resetDirect']
const ALL_ACTIONS = [...MILD_ACTIONS, 'kill', 'stop', 'stall', 'isolate', 'elect']
const ACTION_COUNT = 3
/** Acknowledged invoices. */
const BEFORE_THE_ACTIONS = 40
const SETTLE_MS = 180_000

/** The clients' connections. */
export interface Served {
  readonly all: Set<Connection>
  /** Those that have carried a publish. */
  readonly publishing: Set<Connection>
}

export function runPartitionedScenario(seed: number): Promise<Outcome> {
  return onCluster(seed, play)
}

/** Runs real clients against three nodes with an ordered, partitioned topic. */
export async function onCluster(seed: number, run: typeof play): Promise<Outcome> {
  const cluster = await SimulatedCluster.start(seed)
  const { random } = cluster
  const dedupe = random.chance(0.5) ? { dedupe_by: 'json:/id', dedupe_count: 10_000 } : {}
  const values = { partitions: random.between(1, 3), order_by: 'json:/key', ...dedupe }
  await cluster.change({ kind: 'set', values })
  await cluster.change({ kind: 'create', channel: parseChannelName(CHANNEL)! })
  const loop = new EventLoop(cluster.timeline)
  const network = new Network(loop, 1)
  const cleanup: (() => void)[] = []
  loop.install(cleanup)
  network.install(cleanup)
  replace(cleanup, Math, 'random', () => random.next())
  try {
    return await run(cluster, loop, serve(cluster, network))
  } finally {
    for (const restore of cleanup) restore()
  }
}

/** Gives each node an address that it keeps across restarts. */
function serve(cluster: SimulatedCluster, network: Network): Served {
  const [all, publishing] = [new Set<Connection>(), new Set<Connection>()]
  for (const nodeId of NODE_IDS) {
    const process = () => cluster.nodes.find((node) => node.nodeId === nodeId)
    network.servers.set(`10.0.0.${nodeId}`, {
      latencyMs: cluster.random.pick([1, 3, 20]),
      get clock() {
        return process()?.clock ?? cluster.timeline
      },
      accept: (connection) => {
        if (process()?.isListening !== true) return false
        const onRead = (bytes: Buffer): void =>
          void (bytes.includes('PUB_EXT') && publishing.add(connection))
        connection.tap = { onRead, onWrite: () => {} }
        all.add(connection)
        process()!.accept(connection)
        return true
      },
    })
  }
  return { all, publishing }
}

async function play(
  cluster: SimulatedCluster,
  loop: EventLoop,
  { publishing }: Served,
): Promise<Outcome> {
  const { random } = cluster
  const history = new History()
  const isMild = random.chance(0.6)
  /** In the order of their first deliveries. */
  const delivered = new Map<number, Invoice>()
  const consumer = new Consumer<Invoice>({
    topic: CLUSTER_TOPIC,
    channel: CHANNEL,
    nsqd: ADDRESSES,
    maxInFlight: 100,
    maxAttempts: 0,
    reconnectMaxMs: 1_000,
  }).on('error', () => {})
  consumer.run((message) => {
    const invoice = JSON.parse(message.text()) as Invoice
    if (!delivered.has(invoice.id)) delivered.set(invoice.id, invoice)
  })
  const publisher = new Publisher(loop, random, ADDRESSES)
  let hasPublished = false
  void publisher.run().then(() => (hasPublished = true))

  await loop.run(2_000)
  // The publisher may have paused so far, and after the first failure no key moves to the gateway for a minute.
  await loop.runUntil(() => publisher.acknowledged.size >= BEFORE_THE_ACTIONS, SETTLE_MS)
  for (let i = 0; i < ACTION_COUNT; i++) {
    const running = cluster.listening.filter(({ isStopping }) => !isStopping)
    if (running.length > 0) {
      const action = CLUSTER_ACTIONS[random.pick(isMild ? MILD_ACTIONS : ALL_ACTIONS)]!
      action(cluster, random.pick(running), random.pick([1_000, 3_000, 9_000]))
    }
    // Soon after a fault, a node is likely to hold publishes that it has yet to forward.
    await loop.run(random.pick([50, 200]))
    for (const connection of publishing) if (random.chance(0.4)) connection.cut()
    await loop.run(random.pick([500, 2_000]))
  }
  publisher.isBusy = false

  const { acknowledged, movedTopics } = publisher
  history.check(await loop.runUntil(() => hasPublished, SETTLE_MS), 'every promise settles')
  const isDelivered = (): boolean => [...acknowledged].every((id) => delivered.has(id))
  for (let waitedMs = 0; waitedMs < SETTLE_MS && !isDelivered(); waitedMs += 500) {
    await loop.run(500)
  }
  history.check(isDelivered(), 'an acknowledged message is delivered')
  let isClosed = false
  void consumer.close().then(() => (isClosed = true))
  history.check(await loop.runUntil(() => isClosed, SETTLE_MS), 'every promise settles')

  // A failed publish may still be stored. It keeps its place too, unless the pool has lost its node.
  const lastOfKey = new Map<string, number>()
  for (const { id, key } of delivered.values()) {
    if (!isMild && !acknowledged.has(id)) continue
    const last = lastOfKey.get(key) ?? 0
    history.check(id > last, 'a key keeps its order', `${id} after ${last}`)
    lastOfKey.set(key, id)
  }
  history.check(movedTopics.has(CLUSTER_TOPIC), 'a busy pool uses a gateway')
  const staysHome = !isMild || !movedTopics.has(LOCAL_TOPIC)
  history.check(staysHome, 'a key of a local topic stays on its node')
  const violations = [...history.violations, ...cluster.history.violations]
  return { violations, acknowledged: acknowledged.size }
}
