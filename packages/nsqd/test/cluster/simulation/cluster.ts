import type { MemoryFiles } from '@tsq/broker'
import { allPartitions, type Change } from '@tsq/cluster'
import {
  decodeOwnerRecord,
  ENTRY,
  readRecord,
  type ShardLeader,
  SimulatedNats,
  Volume,
} from '@tsq/cluster/testing'
import type { TopicName } from '@tsq/protocol'
import { Random } from '@tsq/testing'
import { Timeline } from '@tsq/testing/simulation'

import { MANDATE_MS } from '../faults/documented.ts'
import { type ClientContext, TOPIC } from './clients.ts'
import { History } from './history.ts'
import { LocalTopicClients } from './local-topic.ts'
import { type Flags, SimulatedNode } from './node.ts'
import { ownersOf } from './remote/owners.ts'

/** Nodes, NATS and clients on one simulated clock, driven by one seed. */
export class SimulatedCluster implements ClientContext {
  readonly timeline = new Timeline()
  readonly history = new History()
  readonly random: Random
  readonly nats: SimulatedNats
  nodes: SimulatedNode[] = []
  /** Whether new nodes run schedules. Without, they are like a version that has none. */
  hasSchedules = false
  /** One for each process since {@link useLocalTopic}. */
  localClients: LocalTopicClients[] | undefined
  /** The chance that a new process has `--replicate-standby`, unless its flags say. */
  standbyChance = 0
  /**
   * Whether the cluster stays as it is right after an upgrade from 0.9.0: new nodes have streams of their
   * own, and logs move only on request. Once this is false again, the nodes move what is left.
   */
  holdsMoves = false
  /** Until when a channel has no working consumer, so that its backlog cannot drain. */
  idleUntilMs = 0
  /** What actions leave to be done once the cluster has recovered. */
  readonly finalChecks: (() => Promise<void>)[] = []
  /** By node id: how far the system clock of a new process is ahead. */
  readonly clocksAheadMs = new Map<number, number>()
  readonly #volumes = new Map<number, Volume>()
  /** By stream: the latest term that has delivered, and when each term first did so after it was fenced. */
  readonly #deliveries = new WeakMap<object, { term: number; fenced: Map<number, number> }>()
  /** By owner record, the node that wrote it. */
  readonly #claimants = new WeakMap<Buffer, string | undefined>()
  #lastNodeId = 0

  constructor(seed: number) {
    this.random = new Random(seed)
    this.nats = new SimulatedNats(this.timeline, this.random)
  }

  static async start(
    seed: number,
    count = 3,
    standbyChance = 0,
    hasLocalTopic = true,
  ): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(seed)
    cluster.standbyChance = standbyChance
    if (hasLocalTopic) cluster.useLocalTopic()
    return cluster.withNodes(count)
  }

  /** A cluster with {@link holdsMoves}. */
  static justUpgraded(seed: number, count = 3, standbyChance = 0): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(seed)
    cluster.standbyChance = standbyChance
    cluster.holdsMoves = true
    cluster.useLocalTopic()
    return cluster.withNodes(count)
  }

  /** Starts the first nodes, and resolves once they listen. */
  async withNodes(count: number, flags?: Flags): Promise<this> {
    for (let i = 0; i < count; i++) this.add(undefined, undefined, flags)
    await this.timeline.until(() => this.listening.length === count, 10_000)
    return this
  }

  get listening(): SimulatedNode[] {
    return this.nodes.filter(({ isListening }) => isListening)
  }

  add(nodeId = ++this.#lastNodeId, files?: MemoryFiles, flags?: Flags): SimulatedNode {
    const onDefect = (text: string) => this.history.violations.push(text)
    const replicateStandby = this.standbyChance > 0 && this.random.chance(this.standbyChance)
    const held = this.holdsMoves && { holdsMoves: () => this.holdsMoves }
    const all = { replicateStandby, ...held, ...flags }
    const aheadMs = this.clocksAheadMs.get(nodeId)
    const node = new SimulatedNode(
      this.nats,
      nodeId,
      onDefect,
      files,
      all,
      this.diskOf(nodeId),
      aheadMs,
    )
    if (this.hasSchedules) node.startSchedules()
    this.#addLocalClients(node)
    this.nodes = [...this.nodes.filter(({ clock }) => !clock.isDead), node]
    return node
  }

  /** Adds a local topic with a publisher and a consumer to every present and future node. Any delay is a violation. */
  useLocalTopic(): void {
    this.localClients = []
    for (const node of this.nodes) this.#addLocalClients(node)
  }

  #addLocalClients(node: SimulatedNode): void {
    const volume = this.diskOf(node.nodeId)
    this.localClients?.push(new LocalTopicClients(node, volume, this.history.violations))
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

  /** Deliveries follow the order of the terms, and no node delivers while another is allowed to. */
  checkDelivery(node: SimulatedNode, id: string): SimulatedNode | undefined {
    const prefix = Number.parseInt(id.slice(0, 6), 16)
    const partitions = allPartitions(node.coordinator.catalog.get(TOPIC)!.layout)
    const shard = partitions.find(({ idPrefix }) => idPrefix === prefix)?.shard ?? -1
    const ledBy = ({ replication }: SimulatedNode) => replication.coordinator?.shards.led.get(shard)
    const ownersAt = (one: SimulatedNode) => ownersOf(ledBy(one)?.find(TOPIC), id)
    const leader =
      this.nodes.find(
        (one) => ledBy(one)?.mayDeliver === true && ownersAt(one).some((owner) => owner < 0),
      ) ?? (ownersAt(node).length > 0 ? node : undefined)
    const hasRival = this.nodes.some(
      (other) => other !== leader && ledBy(other)?.mayDeliver === true,
    )
    // A fetched message may arrive just after its leader has failed.
    if (hasRival || (leader !== undefined && this.#isStale(ledBy(leader)!, leader))) {
      this.history.violations.push(`stale delivery: ${id} by ${node.name}`)
    }
    return leader
  }

  /** Judged by the stream and the earlier deliveries, and not by what the nodes believe of their leases. */
  #isStale({ shard, term }: ShardLeader, node: SimulatedNode): boolean {
    const stream = this.nats.shards.byName.get(String(shard))
    if (stream === undefined) return true
    const seen = this.#deliveries.get(stream) ?? { term, fenced: new Map<number, number>() }
    this.#deliveries.set(stream, seen)
    if (term < seen.term) return true
    seen.term = term
    if (this.#claimantOf(shard) === node.name) return false
    // A fenced leader gets no more acknowledgements, so it cannot go on for longer than one lease.
    if (!seen.fenced.has(term)) seen.fenced.set(term, this.timeline.now)
    return this.timeline.now - seen.fenced.get(term)! >= MANDATE_MS
  }

  #claimantOf(shard: number): string | undefined {
    const stream = this.nats.shards.byName.get(String(shard))
    for (let number = stream?.last ?? 0; number >= (stream?.first ?? 1); number--) {
      const record = stream!.records.get(number)!
      if (record[24] !== ENTRY.owner) continue
      if (!this.#claimants.has(record)) {
        this.#claimants.set(record, decodeOwnerRecord(readRecord(record)!.entries[0]!.body)?.node)
      }
      const node = this.#claimants.get(record)
      // A restore delivers nothing, so a leader that it fences may use up its lease.
      if (node !== 'tsq restore') return node
    }
    return undefined
  }
}
