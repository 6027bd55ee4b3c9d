// Hot: chooses the nsqd for each publish of a pool.
//
// A key belongs to the first node in its rendezvous order that is neither down nor under a detour.
// The key's publishes wait while that node connects. A key moves to another node only when none of
// its publishes is in flight, so that a later publish cannot overtake an earlier one. The same rule
// applies when a key moves to or from the gateway of a partitioned topic.

import { homeOf } from '@tsq/protocol'
import { publishChannel } from '../diagnostics.ts'
import { NsqError, OutcomeUnknownError } from '../errors.ts'
import type { Link, LinkChange } from './link.ts'
import { overload } from './pending.ts'
import { PoolDetours } from './pool-detours.ts'
import { PoolGateway } from './pool-gateway.ts'
import type { PoolNodes } from './pool-nodes.ts'
import type { PoolSettings } from './pool-options.ts'
import { isPauseRefusal, PoolPauses } from './pool-pauses.ts'
import type { Publish } from './publish.ts'
import type { Router } from './send-queue.ts'

/** While keys are routed around a node that is down, that node is rechecked at this interval. */
const RECHECK_MS = 1_000
/** The longest wait before reconnecting to a node that a key waits for. */
const RECONNECT_MS = 250
/**
 * A node counts as responsive if it was heard within this time, which is the interval of fast
 * heartbeats.
 */
const RESPONSIVE_MS = 1_000

/** The publishes of one key that have no response yet. */
interface InFlight {
  readonly link: Link
  count: number
  /** Whether later publishes of the key are waiting to go to another node. */
  isBlocking: boolean
}

export class PoolRouter implements Router {
  readonly name = 'producer pool'
  readonly address = undefined
  readonly expiresAsClosed = true
  readonly #options: PoolSettings
  readonly #nodes: PoolNodes
  readonly #wake: () => void
  readonly #gateway: PoolGateway
  readonly #detours: PoolDetours
  readonly #pauses: PoolPauses | undefined
  readonly #inFlight = new Map<string, InFlight>()
  #next = 0

  /** @param wake called when a waiting publish may have become routable. */
  constructor(
    options: PoolSettings,
    nodes: PoolNodes,
    wake: () => void,
    waitsForPartitions = false,
  ) {
    this.#options = options
    this.#nodes = nodes
    this.#wake = wake
    this.#gateway = new PoolGateway(options)
    this.#detours = new PoolDetours(wake)
    this.#pauses = waitsForPartitions ? new PoolPauses(options.queueTimeoutMs, wake) : undefined
  }

  route(publish: Publish): Link | undefined {
    if (this.#pauses?.holds(publish.topic) === true) return undefined
    const candidates = this.#candidatesFor(publish)
    const links = this.#detours.around(publish, candidates) ?? candidates
    const { key } = publish
    const link =
      key === undefined ? this.#routeAny(links, publish) : this.#routeKey(links, publish, key)
    if (link === undefined) this.#nodes.pollIfNoneIsUp()
    return link
  }

  isPartitioned(topic: string): boolean {
    return this.#gateway.isPartitioned(topic)
  }

  get wrongPort(): Error | undefined {
    return this.#nodes.wrongPort
  }

  refusalOf(publish: Publish, link: Link | undefined): Error | undefined {
    if (link?.pipeline === undefined) return this.wrongPort
    // Allow the gateway twice one node's limits. The publishes that are diverted to the gateway
    // stay within one node's limits, and must not take the room of the gateway's own keys.
    const nodes = link === this.#gateway.link ? 2 : 1
    return overload(link.pipeline, publish, this.#options, nodes, link.address)
  }

  onSend(publish: Publish, link: Link): void {
    const { key, topic, messages, bodyBytes: bytes, promise } = publish
    if (key !== undefined) {
      const inFlight = this.#inFlight.get(key)
      if (inFlight === undefined) this.#inFlight.set(key, { link, count: 1, isBlocking: false })
      else inFlight.count++
    }
    // The messages of a partitioned topic go separate ways, and one must not wait for another's partition.
    publish.mayJoin = publish.isJoinable && publish.mayBeNumbered && !this.isPartitioned(topic)
    if (publishChannel.hasSubscribers) {
      publishChannel.publish({ address: link.address, topic, messages, bytes, promise })
    }
  }

  onReturn(publish: Publish, acknowledgedBy: Link | undefined): void {
    if (acknowledgedBy === undefined) this.#gateway.onUnacknowledged(publish)
    else {
      this.#gateway.onAcknowledged(publish, acknowledgedBy)
      this.#pauses?.onAcknowledged(publish.topic)
    }
    const { key } = publish
    if (key === undefined) return
    if (publish.divertedTo !== undefined) publish.divertedTo = undefined
    const inFlight = this.#inFlight.get(key)
    if (inFlight === undefined || --inFlight.count > 0) return
    this.#inFlight.delete(key)
    if (inFlight.isBlocking) this.#wake()
  }

  /**
   * Whether to send a failed publish again. A publish fails permanently when one node has failed it
   * twice, or when it has no key and all nodes have refused it. A refusal that begins a detour does
   * not count while another node is left, and a refusal that the pool waits out never counts.
   */
  mayRetry(publish: Publish, link: Link, error: Error): boolean {
    if (!(error instanceof NsqError) || !error.retryable) return false
    if (this.#isPause(error)) return this.#pauses!.onRefusal(publish.topic)
    if (this.#detours.onRefusal(publish, link, error) && this.#mayTakeDetour(publish)) return true
    if (this.#hasFailedAt(publish, link)) return false
    if (error instanceof OutcomeUnknownError) return this.#mayResend(publish, link)
    if (publish.key !== undefined) return true
    return this.#nodes.links.some((other) => other !== link && !this.#hasFailedAt(publish, other))
  }

  /** For a publish that `link` may have stored. In a local topic, no other node knows its ids. */
  #mayResend(publish: Publish, link: Link): boolean {
    if (!this.#options.retryUnknown || publish.lacksRoomForIds === true) return false
    const hasIds = publish.needsIds ? publish.hasOwnIds : publish.needsHeaders
    if (hasIds && !this.isPartitioned(publish.topic)) publish.resendTo = link
    return true
  }

  /** Whether the pool waits out this refusal, which says nothing about the node that sent it. */
  #isPause(error: Error): boolean {
    return this.#pauses !== undefined && isPauseRefusal(error)
  }

  #hasFailedAt({ failures }: Publish, link: Link): boolean {
    if (failures === undefined) return false
    return failures.some(({ address, error }) => address === link.address && !this.#isPause(error))
  }

  /**
   * Whether the publish may try another node. The number of detours is limited, or nodes that
   * refuse slowly could pass a publish around for ever.
   */
  #mayTakeDetour(publish: Publish): boolean {
    const links = this.#candidatesFor(publish)
    const failures = publish.failures?.filter(({ error }) => !this.#isPause(error)) ?? []
    if (failures.length >= 2 * links.length) return false
    return this.#detours.around(publish, links) !== undefined
  }

  /**
   * Whether to give up a silent node. That needs a partitioned topic, because only such a topic
   * keeps a key's order on another node. Another node must also be responsive: if all nodes are
   * silent, the fault is more likely in this process, and sending again would only create
   * duplicates.
   */
  isLost(silentMs: number): boolean {
    if (silentMs < this.#options.silenceTimeoutMs || !this.#gateway.hasSeenPartitions) return false
    return this.#nodes.links.some(
      ({ pipeline }) => (pipeline?.connection.silentMs ?? Infinity) <= RESPONSIVE_MS,
    )
  }

  onChange(link: Link, change: LinkChange): void {
    if (link.pipeline === undefined) this.#gateway.onDisconnected(link)
    if (link.wrongPort !== undefined) this.#wake()
    // When one node returns, recheck the others. Nodes often return together, as after a network
    // outage, and the first must not get the keys of the others.
    if (change.kind !== 'connected' || !change.wasDown) return
    for (const other of this.#nodes.links) other.recheck(0)
  }

  onClose(): void {
    this.#nodes.stop()
    this.#detours.clear()
    this.#pauses?.clear()
  }

  /**
   * The nodes that may take a publish. NSQ's nsqd is left out if the publish needs headers. If that
   * leaves no node, all are returned, so that the publish fails with a clear error.
   */
  #candidatesFor(publish: Publish): readonly Link[] {
    const { links } = this.#nodes
    if (!publish.needsHeaders || links.every(mayTakeHeaders)) return links
    const capable = links.filter(mayTakeHeaders)
    return capable.length > 0 ? capable : links
  }

  #routeKey(links: readonly Link[], publish: Publish, key: string): Link | undefined {
    const owner = this.#ownerOf(links, key)
    if (owner === undefined) return undefined
    const inFlight = this.#inFlight.get(key)
    let link = this.#gateway.pinOf(publish, links)
    // If the key has publishes in flight at its owner, stay there. Moving to the gateway would mean
    // waiting for their responses, which is not worth it.
    if (inFlight?.link !== owner) link ??= this.#gateway.insteadOf(owner, publish, links)
    link ??= owner
    if (link.pipeline === undefined) {
      link.retryWithin(RECONNECT_MS)
      return undefined
    }
    if (inFlight !== undefined && (inFlight.isBlocking ||= inFlight.link !== link)) return undefined
    if (link !== owner) publish.divertedTo = link
    return link
  }

  /** The node that a key belongs to; undefined unless that node is connected. */
  #ownerOf(links: readonly Link[], key: string): Link | undefined {
    if (!this.#nodes.isDiscovered) return undefined
    let owner = homeOf(key, links)
    if (owner?.isDown === true) {
      for (const link of links) if (link.state === 'waiting') link.recheck(RECHECK_MS)
      const reachable = links.filter((link) => !link.isDown)
      owner = homeOf(key, reachable)
    }
    if (owner?.pipeline !== undefined) return owner
    owner?.retryWithin(RECONNECT_MS)
    return undefined
  }

  #routeAny(links: readonly Link[], publish: Publish): Link | undefined {
    const former = publish.resendTo && links.find((one) => one === publish.resendTo && !one.isDown)
    if (former !== undefined) {
      if (former.pipeline !== undefined) return former
      former.retryWithin(RECONNECT_MS)
      return undefined
    }
    const link = this.#anyOf(links, publish)
    return link && (this.#gateway.insteadOf(link, publish, links) ?? link)
  }

  /**
   * Chooses a node for a publish without a key. Prefers a connected node that has room and has not
   * failed this publish.
   */
  #anyOf(links: readonly Link[], publish: Publish): Link | undefined {
    const count = links.length
    const isRandom = this.#options.strategy === 'random'
    const first = isRandom ? Math.floor(Math.random() * count) : this.#next++
    let full: Link | undefined
    let failed: Link | undefined
    let isAnyConnecting = false
    for (let i = 0; i < count; i++) {
      const link = links[(first + i) % count]!
      const hasFailed = this.#hasFailedAt(publish, link)
      if (link.pipeline === undefined) isAnyConnecting ||= !link.isDown && !hasFailed
      else if (hasFailed) failed ??= link
      else if (this.refusalOf(publish, link) === undefined) return link
      else full ??= link
    }
    return isAnyConnecting ? undefined : (full ?? failed)
  }
}

function mayTakeHeaders({ pipeline }: Link): boolean {
  return pipeline?.connection.server?.headers !== false
}
