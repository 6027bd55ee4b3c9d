// The nodes that a call can ask: all nodes of a replicated cluster, and otherwise this node alone.

import { allPartitions, type NoAnswer, type TopicEntry, undrainedPartitions } from '@tsq/cluster'
import { isEphemeralName, isScheduleCall, type JobCall, type TopicName } from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import type { JobHost, NodeHost } from '../host.ts'
import { runLocally } from '../local.ts'
import type { NodeCall } from '../node-call.ts'
import { NO_NATS, outsidersOf } from './outsiders.ts'
import { PeerCalls, type Replied } from './peer-calls.ts'

const NOT_A_MEMBER = 'the topic must be replicated, and this nsqd does not replicate it'

export interface Node {
  /** Its HTTP address. */
  readonly address: string
  /** Never rejects. */
  ask(call: NodeCall): Promise<Replied | NoAnswer>
}

export interface Nodes {
  readonly self: Node
  readonly isReplicated: boolean
  /** Whether the topic is one partition and nothing else. {@link all} is then only its leader. */
  readonly isOneLog: boolean
  /** The nodes that may have a part of the topic. @throws {CallError} 503 if they cannot be asked. */
  all(): readonly Node[]
  /** The leader of a publish id's partition. Undefined unless the id alone determines one. */
  homeOf(publishId: string): { readonly node: Node; readonly shards: readonly number[] } | undefined
  /** A sentence for each node outside {@link all} that may have the topic. */
  outsiders(): Promise<readonly string[]>
  /** Undefined unless the topic is partitioned. @throws {CallError} 503 */
  firstPartition(): FirstPartition | undefined
}

/** The partition that takes a queue's new schedules. No change of the count retires it. */
export interface FirstPartition {
  readonly shard: number
  readonly leader: Node | undefined
  /** False if a log from before the partitions may have schedules too. */
  readonly isOnlyHome: boolean
}

export function loneNode(
  host: JobHost,
  address = '',
  outsiders: Nodes['outsiders'] = () => Promise.resolve([]),
): Nodes {
  const self: Node = { address, ask: async (call) => ({ reply: await runLocally(host, call) }) }
  return {
    self,
    isReplicated: false,
    isOneLog: false,
    all: () => [self],
    homeOf: () => undefined,
    outsiders,
    firstPartition: () => undefined,
  }
}

export class Cluster {
  readonly #host: NodeHost
  readonly #peers: PeerCalls
  /** By topic, the question to discovery that is in flight. */
  readonly #asking = new Map<string, Promise<readonly string[]>>()

  constructor(host: NodeHost) {
    this.#host = host
    this.#peers = new PeerCalls(host)
  }

  /** Undefined if this node's own reply is all that the caller needs. */
  nodesFor(call: JobCall): Nodes | undefined {
    const { topic, channel, each_node: asksEachNode } = call
    const host = this.#host
    const { replication } = host
    // The leader may lack an ephemeral channel, which belongs to the node that has declared it.
    if (replication?.isReplicated(topic) === true)
      return this.#replicated(topic, !isEphemeralName(channel ?? ''))
    if (asksEachNode === true) return undefined
    if (host.broker.find(topic)?.settings.forTopic().durability === 'replicated')
      return loneNode(host, host.addresses.http, () => Promise.resolve([NOT_A_MEMBER]))
    if (replication === undefined && !host.lookupds.hasDiscovery) return undefined
    // Every new schedule needs the answer, whereas only a missing job does.
    const ask = isScheduleCall(call)
      ? () => this.#sharedOutsiders(topic)
      : () => outsidersOf(host, topic)
    return loneNode(host, host.addresses.http, ask)
  }

  /** The nodes of a topic, for a caller that needs them even if this node is the only one. */
  nodesOf(topic: string): Nodes {
    const host = this.#host
    if (host.replication?.isReplicated(topic) === true) return this.#replicated(topic, false)
    return loneNode(host, host.addresses.http, () => outsidersOf(host, topic))
  }

  #sharedOutsiders(topic: string): Promise<readonly string[]> {
    let asking = this.#asking.get(topic)
    if (asking === undefined) {
      asking = outsidersOf(this.#host, topic).finally(() => this.#asking.delete(topic))
      this.#asking.set(topic, asking)
    }
    return asking
  }

  #replicated(topic: string, mayAskOnlyLeader: boolean): Nodes {
    const { replication, addresses } = this.#host
    const { coordinator } = replication!
    const self: Node = { address: addresses.http, ask: (call) => this.#peers.ask(undefined, call) }
    const nodeOf = ({ id, address }: PeerStatus): Node => ({
      address,
      ask: (call) => this.#peers.ask(id, call),
    })
    const leaderOf = (shard: number): Node | undefined => {
      const leader = coordinator!.peers.leaderOf(shard)?.node
      return leader && (leader.id === coordinator!.peers.self.id ? self : nodeOf(leader))
    }
    const onlyShard = mayAskOnlyLeader ? onlyShardOf(coordinator?.catalog.get(topic)) : undefined
    const onlyLeader = onlyShard === undefined ? undefined : leaderOf(onlyShard)
    return {
      self,
      isReplicated: true,
      isOneLog: onlyLeader !== undefined,
      all: () => {
        if (onlyLeader !== undefined) return [onlyLeader]
        if (coordinator === undefined) throw new CallError(503, 'INCOMPLETE', NO_NATS)
        const all = [self, ...coordinator.peers.others.map(nodeOf)]
        return all.toSorted((a, b) => (a.address < b.address ? -1 : 1))
      },
      homeOf: (publishId) => {
        const shards = coordinator?.routing.routers.get(topic as TopicName)?.shardsOfId(publishId)
        if (shards === undefined) return undefined
        const node = leaderOf(shards[0]!)
        return node && { node, shards }
      },
      outsiders: () => Promise.resolve([]),
      firstPartition: () => {
        if (coordinator === undefined) throw new CallError(503, 'INCOMPLETE', NO_NATS)
        const { layout, outside = [] } = coordinator.catalog.get(topic) ?? {}
        const [first, ...others] = undrainedPartitions(layout)
        const isOnlyHome =
          outside.length === 0 && others.every(({ movedAt }) => movedAt === undefined)
        return first && { shard: first.shard, leader: leaderOf(first.shard), isOnlyHome }
      },
    }
  }
}

/**
 * The shard of a topic that has one log. A topic that was once deleted does not count, since the
 * dead letters and records of its predecessor may be in any shard.
 */
function onlyShardOf(entry: TopicEntry | undefined): number | undefined {
  if (entry === undefined || entry.deleted !== undefined || entry.outside?.length) return undefined
  const partitions = allPartitions(entry.layout)
  return partitions.length === 1 ? partitions[0]!.shard : undefined
}

interface PeerStatus {
  readonly id: string
  readonly address: string
}
