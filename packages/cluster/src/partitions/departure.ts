import { formatDuration, type TopicName } from '@tsq/protocol'

import { beginChange } from './catalog/changes.ts'
import type { TopicEntry } from './catalog/entry.ts'
import { Deadline } from './deadline.ts'
import { AmbiguousDeletion } from './errors.ts'
import type { OperationsContext } from './operations-context.ts'
import { liveOwners } from './owners.ts'
import type { StoredTombstones } from './stored-tombstones.ts'
import {
  type DeleteRequest,
  type EarlierRequests,
  planDelete,
  REPEAT_MS,
  WAS_TOMBSTONED,
} from './plain-delete.ts'

/**
 * How long a tombstoned node takes on no shards. This outlasts a tombstone at nsqlookupd, and
 * leaves time to stop the node.
 */
export const STAND_DOWN_MS = 300_000
/** Requests to delete a topic belong together if all nodes get them within this time. */
const ALL_NODES_MS = 5_000
/**
 * For this long after a start, a delete request may belong to a tombstone that was sent while the
 * node was down.
 */
const RESTART_MS = 45_000
/**
 * Replaces `RESTART_MS` if the previous process may have had a tombstone that it never learned of.
 * A tombstone lasts this long with gossip.
 */
const UNKNOWN_STOP_MS = 3_600_000

/**
 * Handles a tombstone on a node with partitions. The node hands its shards over, and discards
 * nothing.
 */
export class Departure {
  readonly #context: OperationsContext
  readonly #earlier = new Map<TopicName, EarlierRequests>()
  /**
   * By topic and address: each node's delete request in the catalog, and when this node first saw
   * that request.
   */
  readonly #seen = new Map<TopicName, Map<string, { version: number; atMs: number }>>()
  /**
   * For each topic that was partitioned before this node started: until when a delete request may
   * belong to a tombstone that this node missed.
   */
  readonly #restartEndMs = new Map<TopicName, number>()
  readonly #stored: StoredTombstones
  #untilMs = 0

  constructor(context: OperationsContext, stored: StoredTombstones) {
    this.#context = context
    this.#stored = stored
  }

  /**
   * Whether this node is giving up its shards. That is suspended while no other node can lead, so
   * that tombstoning every node stops no topic.
   */
  get isStandingDown(): boolean {
    const { clock, peers } = this.#context
    return clock.now() < this.#untilMs && peers.others.some(({ isAvailable }) => isAvailable)
  }

  /**
   * Hands all shards over. Topics share shards, so this moves the partitions of every topic, not
   * only those of `topic`.
   */
  standDown(topic: TopicName): void {
    const { clock, logger } = this.#context
    const nowMs = clock.now()
    this.#untilMs = nowMs + STAND_DOWN_MS
    this.#earlier.set(topic, { wasTombstone: true, sinceMs: nowMs, lastMs: nowMs })
    this.#stored.delete(topic)
    logger.warn(
      `tombstoned for partitioned topic ${topic}: handing all shards over for ${formatDuration(STAND_DOWN_MS)}. No message is deleted; to delete the topic, run "tsq topic delete ${topic}"`,
    )
  }

  /**
   * Acts on a plain `/topic/delete`, which may be part of a tombstone. Resolves to whether the
   * caller is to delete the topic.
   *
   * @throws {AmbiguousDeletion}, or another error if NATS does not respond.
   */
  async isDeletion(topic: TopicName, request: DeleteRequest): Promise<boolean> {
    const plan = planDelete({
      ...request,
      formerTombstone: this.formerTombstone(topic),
      earlier: this.#earlier.get(topic),
      nowMs: this.#context.clock.now(),
    })
    if (plan.earlier !== undefined) this.#earlier.set(topic, plan.earlier)
    if (plan.action === 'refuse') throw new AmbiguousDeletion(plan.reason)
    if (plan.action === 'vote') return this.requestDeletion(topic, plan.mayBeAlone)
    if (plan.action === 'stand down') this.standDown(topic)
    return plan.action === 'delete'
  }

  /** Stores a tombstone whose `/topic/delete` has not come yet. */
  tombstoned(topic: string): void {
    if (this.#context.catalog.get(topic)?.layout !== undefined) this.#stored.add(topic)
  }

  /**
   * Why a delete request may belong to a tombstone that has expired, or that ended with this node's
   * previous process. Undefined if it cannot.
   */
  formerTombstone(topic: TopicName): string | undefined {
    if (this.#stored.has(topic)) return WAS_TOMBSTONED
    if (!this.#isJustStarted(topic)) return undefined
    return this.#stored.wasComplete
      ? 'this node has just started, and may have missed a tombstone'
      : 'this node has started within the last hour, and has no record of its earlier tombstones'
  }

  #isJustStarted(topic: TopicName): boolean {
    return this.#context.clock.now() < (this.#restartEndMs.get(topic) ?? 0)
  }

  /**
   * Stores the tombstones for the next process. Call this right before the node disconnects from
   * nsqlookupd.
   *
   * @param ask returns the topics for which the nsqlookupds have a tombstone of this node.
   */
  async stop(
    ask: (topics: readonly TopicName[]) => Promise<{ topics: TopicName[]; isComplete: boolean }>,
  ): Promise<void> {
    const { catalog, clock } = this.#context
    const names = catalog.entries.flatMap(({ name, layout }) => (layout === undefined ? [] : name))
    if (names.length === 0) return
    const { topics, isComplete } = await ask(names)
    const recent = (name: TopicName): EarlierRequests | undefined => {
      const earlier = this.#earlier.get(name)
      return earlier && clock.now() - earlier.lastMs <= REPEAT_MS ? earlier : undefined
    }
    const isInDoubt = (name: TopicName): boolean =>
      recent(name) !== undefined || (!this.#stored.wasComplete && this.#isJustStarted(name))
    this.#stored.close(
      topics.filter((name) => recent(name)?.wasTombstone !== true),
      isComplete && !names.some(isInDoubt),
    )
  }

  /**
   * Must be called with every catalog entry that is read.
   *
   * @param isNew false for the entries that the catalog had when this node started.
   */
  entryChanged({ name, layout }: TopicEntry, isNew: boolean): void {
    if (layout === undefined) {
      this.#earlier.delete(name)
      this.#restartEndMs.delete(name)
      this.#stored.delete(name)
    } else if (!isNew) {
      const ms = this.#stored.wasComplete ? RESTART_MS : UNKNOWN_STOP_MS
      this.#restartEndMs.set(name, this.#context.clock.now() + ms)
    }
    const before = this.#seen.get(name)
    const atMs = isNew ? this.#context.clock.now() : -Infinity
    const seen = Object.entries(layout?.deleteRequests ?? {}).map(([address, version]) => {
      const known = before?.get(address)
      return [address, known?.version === version ? known : { version, atMs }] as const
    })
    if (seen.length > 0) this.#seen.set(name, new Map(seen))
    else this.#seen.delete(name)
  }

  /**
   * Records a delete request in the catalog. The request means a deletion if every other node gets
   * one too, and a tombstone otherwise.
   *
   * @param mayBeAlone whether the request is a deletion if there is no other node.
   * @returns whether all nodes have now been asked. If not, this node stands down unless the
   * remaining requests follow in time.
   * @throws {AmbiguousDeletion}, or another error if NATS does not respond.
   */
  async requestDeletion(name: TopicName, mayBeAlone = false): Promise<boolean> {
    const { catalog, clock, peers, signal } = this.#context
    const deadline = new Deadline(clock, ALL_NODES_MS, signal)
    const owners = await deadline.retry(() => liveOwners(this.#context))
    const nodes = [...owners.map(({ http }) => http), ...peers.all.map(({ address }) => address)]
    if (!mayBeAlone && nodes.every((address) => address === peers.self.address)) {
      throw new AmbiguousDeletion("NSQ's nsqadmin sends both alike to the only node")
    }
    let requests: Readonly<Record<string, number>> = {}
    await deadline.retry(() =>
      catalog.update(name, (entry) => {
        if (entry.layout === undefined) return false
        beginChange(entry, clock.wallMs())
        requests = { ...this.#recentRequests(name), [peers.self.address]: entry.version }
        entry.layout = { ...entry.layout, deleteRequests: requests }
        return true
      }),
    )
    if (nodes.every((address) => Object.hasOwn(requests, address))) return true
    clock.after(ALL_NODES_MS, () => {
      const isKept = catalog.get(name)?.layout?.deleteRequests !== undefined
      if (!isKept || signal.aborted) return
      this.standDown(name)
      // If NATS is unavailable, the delete request stays in the catalog. Only a node that reads the
      // request late will mistake it for a recent request.
      this.#withdraw(name, requests[peers.self.address]).catch(() => undefined)
    })
    return false
  }

  /**
   * The delete requests that arrived within `ALL_NODES_MS`. Their age is measured from when this
   * node saw them, because their versions come from other nodes' clocks.
   */
  #recentRequests(name: TopicName): Record<string, number> {
    const sinceMs = this.#context.clock.now() - ALL_NODES_MS
    const recent = [...(this.#seen.get(name) ?? [])].filter(([, { atMs }]) => atMs > sinceMs)
    return Object.fromEntries(recent.map(([address, { version }]) => [address, version]))
  }

  #withdraw(name: TopicName, version: number | undefined): Promise<void> {
    const { catalog, clock, peers } = this.#context
    return catalog.update(name, (entry) => {
      const { [peers.self.address]: own, ...others } = entry.layout?.deleteRequests ?? {}
      if (own === undefined || own !== version) return false
      beginChange(entry, clock.wallMs())
      entry.layout = { ...entry.layout!, deleteRequests: others }
      return true
    })
  }
}
