import type { MemoryFiles } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'
import { Random } from '@tsq/testing'
import { Timeline } from '@tsq/testing/simulation'

import type { Change } from '../../../src/cluster/catalog/changes.ts'
import { allPartitions } from '../../../src/cluster/catalog/entry.ts'
import { decodeOwnerRecord } from '../../../src/replication/term/owner-record.ts'
import { ENTRY, readRecord } from '../../../src/replication/record/record.ts'
import { type ClientContext, TOPIC } from './clients.ts'
import { Volume } from './disk.ts'
import { History } from './history.ts'
import { SimulatedNats } from './nats.ts'
import { type Flags, SimulatedNode } from './node.ts'

/** Nodes, NATS and clients on one simulated clock, driven by one seed. */
export class SimulatedCluster implements ClientContext {
  readonly timeline = new Timeline()
  readonly history = new History()
  readonly random: Random
  readonly nats: SimulatedNats
  nodes: SimulatedNode[] = []
  /** Whether new nodes run schedules. Without, they are like a version that has none. */
  hasSchedules = false
  /** The chance that a new process has `--replicate-standby`, unless its flags say. */
  standbyChance = 0
  /** What actions leave to be done once the cluster has recovered. */
  readonly finalChecks: (() => Promise<void>)[] = []
  readonly #volumes = new Map<number, Volume>()
  /** By shard. */
  readonly #lastToDeliver = new Map<number | undefined, string>()
  #lastNodeId = 0

  constructor(seed: number) {
    this.random = new Random(seed)
    this.nats = new SimulatedNats(this.timeline, this.random)
  }

  static async start(seed: number, count = 3, standbyChance = 0): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(seed)
    cluster.standbyChance = standbyChance
    for (let i = 0; i < count; i++) cluster.add()
    await cluster.timeline.until(() => cluster.listening.length === count, 10_000)
    return cluster
  }

  get listening(): SimulatedNode[] {
    return this.nodes.filter(({ isListening }) => isListening)
  }

  add(nodeId = ++this.#lastNodeId, files?: MemoryFiles, flags?: Flags): SimulatedNode {
    const onDefect = (text: string) => this.history.violations.push(text)
    const replicateStandby = this.standbyChance > 0 && this.random.chance(this.standbyChance)
    const all = { replicateStandby, ...flags }
    const node = new SimulatedNode(this.nats, nodeId, onDefect, files, all, this.diskOf(nodeId))
    if (this.hasSchedules) node.startSchedules()
    this.nodes = [...this.nodes.filter(({ clock }) => !clock.isDead), node]
    return node
  }

  diskOf(nodeId: number): Volume {
    if (!this.#volumes.has(nodeId)) this.#volumes.set(nodeId, new Volume())
    return this.#volumes.get(nodeId)!
  }

  /** The node must have ended. Its earlier flags are not kept. */
  restart({ nodeId, files }: SimulatedNode, flags?: Flags): SimulatedNode {
    return this.add(nodeId, files.afterKill(), flags)
  }

  change(change: Change, topic = TOPIC, node = this.listening[0]!): Promise<void> {
    return this.timeline.wait(node.coordinator.operations.change(topic as TopicName, change))
  }

  /** A node must not deliver while another is allowed to, or once a later leader has delivered. */
  checkDelivery(node: SimulatedNode, id: string): void {
    const prefix = Number.parseInt(id.slice(0, 6), 16)
    const partitions = allPartitions(node.coordinator.catalog.get(TOPIC)!.layout)
    const shard = partitions.find(({ idPrefix }) => idPrefix === prefix)?.shard
    const claimant = this.#claimantOf(shard)
    if (claimant === node.name) this.#lastToDeliver.set(shard, claimant)
    const isOvertaken = claimant !== node.name && this.#lastToDeliver.get(shard) === claimant
    const isRival = (other: SimulatedNode): boolean =>
      other !== node && other.replication.coordinator?.shards.led.get(shard!)?.mayDeliver === true
    if (isOvertaken || this.nodes.some(isRival)) {
      this.history.violations.push(`stale delivery: ${id} by ${node.name}`)
    }
  }

  #claimantOf(shard: number | undefined): string | undefined {
    const stream = this.nats.shards.byName.get(String(shard))
    for (let number = stream?.last ?? 0; number >= (stream?.first ?? 1); number--) {
      const record = stream!.records.get(number)!
      if (record[24] !== ENTRY.owner) continue
      const node = decodeOwnerRecord(readRecord(record)!.entries[0]!.body)?.node
      // A restore delivers nothing, so a leader that it fences may use up its lease.
      if (node !== 'tsq restore') return node
    }
    return undefined
  }
}
