// Chooses how an operation reaches a cluster: by one node that answers for all, or node by node.
// The latter remains for nodes that do not replicate, and for partial results.
// See docs/dev/calls-across-nodes.md#any-node-answers-for-the-cluster.

import { hostPort } from '@tsq/daemon'

import { SourceError } from '../../http/upstream-error.ts'
import { readAs } from '../../responses/fields.ts'
import { INFO, type InfoBody } from '../../responses/nodes.ts'
import { statsIn } from '../../responses/stats/index.ts'
import type { Getter } from '../../survey.ts'
import type { Servers } from '../arguments.ts'
import { discover } from '../discover.ts'
import { withReason } from '../missed-nodes.ts'
import { type Discovered, type Reach, statsParams, type Transport } from '../transport.ts'
import { ClusterTransport, Declined } from './cluster-transport.ts'

/** After this long, the next operation also looks for new nodes, without waiting for that. */
const REFRESH_MS = 10_000

/** Known only while every discovered node is a member of one replicated cluster. */
interface KnownCluster {
  /** The members that can be asked, the preferred one first. */
  readonly entries: string[]
  /** All members, including those that discovery lists although they have failed. */
  readonly members: readonly string[]
  readonly info: InfoBody
}

export class ClusterAccess {
  readonly #api: Getter
  readonly #transport: Transport
  /** Whether the one given address is all there is. It may be a load balancer's. */
  readonly #hasOneAddress: boolean
  #known: KnownCluster | undefined
  #learnedMs = -Infinity

  constructor(api: Getter, transport: Transport, { lookupds, nsqds }: Servers) {
    this.#api = api
    this.#transport = transport
    this.#hasOneAddress = lookupds.length === 0 && nsqds.length === 1
  }

  /** After a failure, a node may have restarted with other peers. The next operation asks again. */
  #doubt(): void {
    this.#learnedMs = -Infinity
  }

  async run<R>(
    { topic, isPerNode, needsEachNode }: Reach,
    work: (transport: Transport) => Promise<R>,
  ): Promise<R> {
    if (isPerNode && !this.#hasOneAddress) return work(this.#transport)
    let discovered: Discovered | undefined
    if (this.#known === undefined) discovered = await this.#learn(topic)
    // If this fails, what is known stays, and the operation reports its own failures.
    else if (performance.now() - this.#learnedMs > REFRESH_MS)
      this.#learn(topic).catch(() => undefined)
    const known = this.#known
    if (known !== undefined && needsEachNode !== undefined)
      return this.#change(known, { topic, isPerNode, needsEachNode }, work, discovered)
    if (known !== undefined) {
      try {
        return await work(this.#asOneNode(known))
      } catch (error) {
        if (!(error instanceof Declined)) throw error
        this.#doubt()
        // The operation needs a discovery now, which also tells the next one whom not to ask.
        discovered = this.#hasOneAddress ? undefined : await this.#learn(topic)
      }
    }
    const needsNodes = known !== undefined && this.#hasOneAddress && !isPerNode
    const direct = needsNodes
      ? await this.#toAdvertised(known.entries[0]!, topic, false)
      : undefined
    return work(direct?.transport ?? beginningWith(this.#transport, topic, discovered))
  }

  /** Runs an operation with `needsEachNode` through the one given address. */
  async #change<R>(
    known: KnownCluster,
    { topic, needsEachNode }: Reach,
    work: (transport: Transport) => Promise<R>,
    discovered: Discovered | undefined,
  ): Promise<R> {
    const given = known.entries[0]!
    const isPartitioned = await this.#isPartitioned(known, topic)
    let direct = isPartitioned ? undefined : await this.#toAdvertised(given, topic, true)
    const actsForAll =
      isPartitioned || (needsEachNode === 'if reachable' && direct?.isReachable === false)
    if (actsForAll) {
      try {
        return await work(this.#asOneNode(known))
      } catch (error) {
        if (!(error instanceof Declined)) throw error
        this.#doubt()
      }
    }
    if (isPartitioned) direct = await this.#toAdvertised(given, topic, true)
    return work(direct?.transport ?? beginningWith(this.#transport, topic, discovered))
  }

  async #learn(topic: string | undefined): Promise<Discovered> {
    this.#learnedMs = performance.now()
    const discovered = await this.#transport.discover(topic)
    const { asked, replicated, failed, members: named } = discovered.fleet!
    const preferred = this.#known?.entries.filter((node) => replicated.includes(node)) ?? []
    const entries = [...new Set([...preferred, ...replicated])]
    const info = entries[0] === undefined ? undefined : await this.#infoOf(entries[0])
    const former = [...(this.#known?.members ?? []), ...named].filter((node) =>
      failed.includes(node),
    )
    const members = new Set([entries[0], ...(info?.peers ?? []), ...former])
    const isOneCluster = info?.peers !== undefined && asked.every((node) => members.has(node))
    this.#known = isOneCluster ? { entries, members: asked, info } : undefined
    return discovered
  }

  async #infoOf(node: string): Promise<InfoBody | undefined> {
    try {
      return await this.#api.get(node, '/info', {}, (json) => readAs(INFO, json))
    } catch (error) {
      if (error instanceof SourceError) return undefined
      throw error
    }
  }

  /** False if the node does not answer. The operation then asks each node, which is right for any topic. */
  async #isPartitioned({ entries }: KnownCluster, topic: string | undefined): Promise<boolean> {
    try {
      const { topics } = await this.#api.get(entries[0]!, '/stats', statsParams(topic), statsIn)
      return (topics?.[0]?.partitions?.length ?? 0) > 0
    } catch (error) {
      if (error instanceof SourceError) return false
      throw error
    }
  }

  #asOneNode({ entries, info }: KnownCluster): Transport {
    const address = entries[0]!
    return new ClusterTransport(this.#transport, {
      address,
      info,
      hasAlternatives: !this.#hasOneAddress,
      onFailure: () => {
        this.#doubt()
        if (entries[0] === address) entries.push(entries.shift()!)
      },
    })
  }

  /**
   * Asking node by node needs an address for each, and a load balancer's is that of none. Undefined
   * if the node is alone. If it cannot be reached at the address that it advertises, only the given
   * address is asked.
   */
  async #toAdvertised(
    given: string,
    topic: string | undefined,
    needsEachNode: boolean,
  ): Promise<{ readonly transport: Transport; readonly isReachable: boolean } | undefined> {
    const info = await this.#infoOf(given)
    if (!info?.peers?.length) return undefined
    const own = hostPort(info.broadcast_address, info.http_port)
    const servers = { lookupds: [], nsqds: [...new Set([own, ...info.peers])] }
    const direct = {
      ...this.#transport,
      discover: async (one?: string): Promise<Discovered> => {
        const found = await discover(this.#api, servers, one)
        return needsEachNode ? withMissedPeers(found, own) : found
      },
    }
    const discovered = await direct.discover(topic)
    return discovered.fleet?.replicated.includes(own)
      ? { transport: beginningWith(direct, topic, discovered), isReachable: true }
      : { transport: withoutOwnAddresses(this.#transport, own), isReachable: false }
  }
}

/**
 * A node lists a peer for some seconds after that has stopped. Such a peer counts as missed, as it
 * does once it is no longer listed. Otherwise a change that the catalog brings to absent nodes would
 * fail because of an address that the caller never gave.
 */
function withMissedPeers(discovered: Discovered, own: string): Discovered {
  const { failed, missed = [] } = discovered
  const peers = failed.filter(({ node, code }) => node !== own && code === 'UNREACHABLE')
  return {
    ...discovered,
    failed: failed.filter((one) => !peers.includes(one)),
    missed: [
      ...missed,
      ...peers.map((one) => ({
        ...one,
        message: `its messages were not reached (${one.message})`,
      })),
    ],
  }
}

/** Reports the nodes that the given address does not reach as not asked, since they may well be running. */
function withoutOwnAddresses(transport: Transport, unreachable: string): Transport {
  const reason = `it was not asked (this operation needs each node's own address, and ${unreachable} cannot be reached from here)`
  return {
    ...transport,
    discover: async (topic) => {
      const { missed = [], ...discovered } = await transport.discover(topic)
      return { ...discovered, missed: missed.map((one) => withReason(one, reason)) }
    },
  }
}

/** Spares an operation its first discovery, if that has just been made. */
function beginningWith(
  transport: Transport,
  topic: string | undefined,
  discovered: Discovered | undefined,
): Transport {
  let unused = discovered
  return {
    ...transport,
    discover: async (wanted) => {
      const first = wanted === topic ? unused : undefined
      unused = undefined
      return first ?? transport.discover(wanted)
    },
  }
}
