// The nodes that a call can ask: all nodes of a replicated cluster, and otherwise this node alone.

import type { NoAnswer } from '@tsq/cluster'
import type { JobCall, TopicName } from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import type { JobHost, NodeHost } from '../host.ts'
import { runLocally } from '../local.ts'
import type { NodeCall } from '../node-call.ts'
import { NO_NATS, outsidersOf } from './outsiders.ts'
import { PeerCalls, type Replied } from './peer-calls.ts'

export interface Node {
  /** Its HTTP address. */
  readonly address: string
  /** Never rejects. */
  ask(call: NodeCall): Promise<Replied | NoAnswer>
}

export interface Nodes {
  readonly self: Node
  readonly isReplicated: boolean
  /** @throws {CallError} 503 if the other nodes cannot be asked. */
  all(): readonly Node[]
  /** The leader of a publish id's partition. Undefined unless the id alone determines one. */
  homeOf(publishId: string): { readonly node: Node; readonly shards: readonly number[] } | undefined
  /** A sentence for each node outside {@link all} that may have the topic. */
  outsiders(): Promise<readonly string[]>
}

/** Asks a node that lacks the feature `calls`. Never rejects. */
export type AskByRoutes = (nodeId: string, call: NodeCall) => Promise<Replied | NoAnswer>

export function loneNode(
  host: JobHost,
  address = '',
  outsiders: Nodes['outsiders'] = () => Promise.resolve([]),
): Nodes {
  const self: Node = { address, ask: async (call) => ({ reply: await runLocally(host, call) }) }
  return { self, isReplicated: false, all: () => [self], homeOf: () => undefined, outsiders }
}

export class Cluster {
  readonly #host: NodeHost
  readonly #askByRoutes: AskByRoutes
  readonly #peers: PeerCalls

  /** Also begins to answer the other nodes. */
  constructor(host: NodeHost, askByRoutes: AskByRoutes) {
    this.#host = host
    this.#askByRoutes = askByRoutes
    this.#peers = new PeerCalls(host)
  }

  /** Undefined if this node's own reply is all that the caller needs. */
  nodesFor({ topic, each_node: asksEachNode }: JobCall): Nodes | undefined {
    const host = this.#host
    const { replication } = host
    if (replication?.isReplicated(topic) === true) return this.#replicated(topic)
    if (asksEachNode === true || (replication === undefined && !host.lookupds.hasDiscovery))
      return undefined
    return loneNode(host, host.addresses.http, () => outsidersOf(host, topic))
  }

  #replicated(topic: string): Nodes {
    const { replication, addresses } = this.#host
    const { coordinator } = replication!
    const self: Node = { address: addresses.http, ask: (call) => this.#peers.ask(undefined, call) }
    const nodeOf = ({ id, address, features }: PeerStatus): Node => ({
      address,
      ask: (call) =>
        features.includes('calls') ? this.#peers.ask(id, call) : this.#askByRoutes(id, call),
    })
    return {
      self,
      isReplicated: true,
      all: () => {
        if (coordinator === undefined) throw new CallError(503, 'INCOMPLETE', NO_NATS)
        const all = [self, ...coordinator.peers.others.map(nodeOf)]
        return all.toSorted((a, b) => (a.address < b.address ? -1 : 1))
      },
      homeOf: (publishId) => {
        const shards = coordinator?.routing.routers.get(topic as TopicName)?.shardsOfId(publishId)
        if (shards === undefined) return undefined
        const leader = coordinator!.peers.leaderOf(shards[0]!)?.node
        if (leader === undefined) return undefined
        return { node: leader.id === coordinator!.peers.self.id ? self : nodeOf(leader), shards }
      },
      outsiders: () => Promise.resolve([]),
    }
  }
}

interface PeerStatus {
  readonly id: string
  readonly address: string
  readonly features: readonly string[]
}
