// Changes the partition count of a topic.
//
//   pause publishes ─► every partition settles its keys and checkpoints ─► resume with the new count
//                      └─ not in time, or cancelled ─────────────────────► resume with the old count
//
// A change to one partition settles nothing, since that partition holds back the keys of the retired ones.
//
// Both steps are compare-and-sets in the catalog, so several nodes may run the same change, and any may end it. Each node
// measures times from when it first read them in the catalog, because the nodes' wall clocks may differ.

import type { TopicPart } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import * as json from '../json-codec.ts'
import {
  beginChange,
  checkChannelOrders,
  checkKeys,
  finishResize,
  fixKeys,
  type LocalTopic,
  type Placement,
  setResize,
  type Settings,
} from './catalog/changes.ts'
import {
  allPartitions,
  hasApplied,
  KEY_SETTINGS,
  type Layout,
  PAUSE_MS,
  type TopicEntry,
  unfinishedRestore,
} from './catalog/entry.ts'
import { Deadline } from './deadline.ts'
import { ChangeRefused, ResizeFailed } from './errors.ts'
import { topicIn, withFixedKeys } from './fixed-keys.ts'
import { liveOwners, placement } from './owners.ts'
import type { OperationsContext } from './operations-context.ts'
import { SYNC_REQUEST, type SyncRequest } from './peers/messages.ts'
import { withStreams } from './shard-streams.ts'
import { NotDelivered } from '../replication/transport.ts'

/** After its limit, a pause is left this long to the node that began it. */
const ABANDONED_MS = 3_000
const REQUEST_MS = 3_000
const CANCELLED = 'the change was cancelled'
/** Ids are looked up in former partitions this much longer than `dedupe_for`. */
const PROBE_MARGIN_MS = 60_000

/** A change of the count that is in progress, as this node sees it. */
export interface ResizeProgress {
  readonly from: number
  readonly to: number
  readonly pausedMs: number
  /** Until it is given up. */
  readonly leftMs: number
}

export class Resizer {
  readonly #context: OperationsContext
  readonly #editing = new Set<TopicName>()
  /** By topic: when this node first read the versions that began its pause and ended its former counts. */
  readonly #seenMs = new Map<TopicName, Map<number, number>>()

  constructor(context: OperationsContext) {
    this.#context = context
    context.requests.handle('settle', (shard, body) =>
      this.#settle(shard, json.parse(SYNC_REQUEST, body)),
    )
  }

  /** Call with every entry that is read. */
  entryChanged({ name, layout }: TopicEntry): void {
    const before = this.#seenMs.get(name)
    const nowMs = this.#context.clock.now()
    const versions = Object.values(layout?.formerCounts ?? {})
    versions.push(...allPartitions(layout).flatMap(({ movedAt }) => movedAt ?? []))
    if (layout?.resize !== undefined) versions.push(layout.generation)
    if (versions.length === 0) this.#seenMs.delete(name)
    else this.#seenMs.set(name, new Map(versions.map((one) => [one, before?.get(one) ?? nowMs])))
  }

  /** Whether the topic has a former count, a moved log or a change in progress. */
  hasRecentChanges(name: TopicName): boolean {
    return this.#seenMs.has(name)
  }

  #ageOf(name: TopicName, version: number): number {
    const nowMs = this.#context.clock.now()
    return nowMs - (this.#seenMs.get(name)?.get(version) ?? nowMs)
  }

  /** Undefined unless the topic's publishes are paused. */
  progressOf(name: TopicName): ResizeProgress | undefined {
    const layout = this.#context.catalog.get(name)?.layout
    if (layout?.resize === undefined) return undefined
    const { count, untilMs = 0, pauseMs = untilMs - layout.generation } = layout.resize
    const limitMs = Math.min(Math.max(pauseMs, PAUSE_MS.minimum), PAUSE_MS.maximum)
    const pausedMs = this.#ageOf(name, layout.generation)
    return { from: layout.partitions.length, to: count, pausedMs, leftMs: limitMs - pausedMs }
  }

  /**
   * Resolves once the catalog has the count in `values`. A topic that had one partition gets the keys in `values` by the same
   * write, so that its backlog need not drain for an order that is new. The current count cancels a change that is in progress.
   *
   * @throws {ChangeRefused}, {ResizeFailed}, or another error if NATS did not respond. The change may then still take effect.
   */
  async resize(
    name: TopicName,
    values: Settings,
    maxPauseMs: number,
    requestId: string,
  ): Promise<void> {
    const { catalog, clock } = this.#context
    const count = Number(values['partitions'])
    const keys = Object.fromEntries(
      Object.entries(values).filter(([setting]) => KEY_SETTINGS.includes(setting)),
    )
    if (await this.#cancel(name, count, requestId)) return
    const plan = await this.#retry(() => this.#plan(name, count)).catch((cause: unknown) => {
      if (cause instanceof ChangeRefused) throw cause
      throw new ResizeFailed((cause as Error).message, { cause })
    })
    await this.#edit(name, (entry, layout) => {
      const restoring = unfinishedRestore(entry)
      if (restoring !== undefined) throw new ResizeFailed(restoring)
      if (count > 1) this.#checkKeys(entry, keys)
      const running = layout.resize?.count
      if (running !== undefined && running !== count) {
        throw new ResizeFailed(
          `a change to ${running} partitions is in progress; to cancel it, set partitions=${layout.partitions.length}`,
        )
      }
      if (running !== undefined || layout.partitions.length === count) return false
      if (!beginChange(entry, clock.wallMs(), `${requestId}/pause`)) return false
      setResize(entry, layout, { count, pauseMs: maxPauseMs })
      return true
    })
    const paused = catalog.get(name)!.layout
    const obstacle =
      paused?.resize?.count === count ? await this.#finish(name, paused, plan, keys) : undefined
    const now = catalog.get(name)!.layout?.partitions.length
    if (now === count) return
    if (now === undefined) throw new ResizeFailed('the topic was deleted')
    const advice = 'Let consumers catch up, or allow a longer pause (tsq: --max-pause)'
    const cause =
      obstacle === CANCELLED ? obstacle : `${obstacle ?? 'the change was given up'}. ${advice}`
    throw new ResizeFailed(
      `the topic still has ${now} partitions, and publishes have resumed: ${cause}`,
    )
  }

  /** Checks that several partitions can follow these keys. @throws {ChangeRefused} */
  #checkKeys(entry: TopicEntry, keys: Settings): void {
    if (entry.layout!.partitions.length > 1) return checkKeys(entry, keys)
    const { settings, channels } = this.#withFixedKeys(entry, keys)
    checkChannelOrders({ ...settings, ...keys }, channels)
  }

  #withFixedKeys(entry: TopicEntry, keys: Settings): LocalTopic {
    return withFixedKeys(topicIn(entry, this.#context.topics.describe(entry.name)), keys)
  }

  /**
   * Gives a layout `joinsNumbers`, by a change to the count that it has. Returns false, and pauses
   * nothing, while a key is pending or the cluster is not ready for a change.
   *
   * @throws if the keys did not finish within the shortest pause, or NATS did not respond.
   */
  async joinNumbers(name: TopicName): Promise<boolean> {
    const { catalog, clock } = this.#context
    const before = catalog.get(name)!.layout!
    if (before.resize !== undefined || before.isRestoring) return false
    const count = before.partitions.length
    const plan = await Promise.all(
      before.partitions.map(({ shard }) => this.#ask('settle', shard, name, before)),
    )
      .then(() => this.#plan(name, count))
      .catch(() => undefined)
    if (plan === undefined) return false
    await this.#edit(name, (entry, layout) => {
      if (layout.generation !== before.generation) return false
      beginChange(entry, clock.wallMs())
      setResize(entry, layout, { count, pauseMs: PAUSE_MS.minimum })
      return true
    })
    const paused = catalog.get(name)!.layout
    if (paused?.resize?.count !== count || paused.partitions.length !== count) return false
    const obstacle = await this.#finish(name, paused, plan)
    if (catalog.get(name)!.layout?.joinsNumbers === true) return true
    throw new ResizeFailed(obstacle ?? 'the change was given up')
  }

  /** Returns whether the topic has this count now. It needs no other node, since one that is missing may be why the change is stuck. */
  async #cancel(name: TopicName, count: number, requestId: string): Promise<boolean> {
    const { catalog, clock, logger } = this.#context
    if (catalog.get(name)!.layout?.partitions.length !== count) return false
    let cancelled: number | undefined
    await this.#edit(name, (entry, layout) => {
      if (layout.resize === undefined || layout.partitions.length !== count) return false
      // A repeated request must not cancel a later change.
      if (hasApplied(entry, requestId)) return false
      if (!beginChange(entry, clock.wallMs(), `${requestId}/cancel`)) return false
      cancelled = layout.resize.count
      setResize(entry, layout, undefined)
      return true
    })
    if (cancelled !== undefined)
      logger.warn(`the change of topic ${name} to ${cancelled} partitions was cancelled`)
    return catalog.get(name)!.layout?.partitions.length === count
  }

  /** @throws while a node is silent, which could not be told of the pause. */
  async #plan(name: TopicName, count: number): Promise<Placement> {
    const { catalog, peers } = this.#context
    const announced = new Set(peers.all.map(({ address }) => address))
    const silent = (await liveOwners(this.#context)).filter(({ http }) => !announced.has(http))
    if (silent.length === 0) {
      const placed = await placement(this.#context)
      const kept = allPartitions(catalog.get(name)!.layout).slice(0, count)
      return withStreams(this.#context, placed, count, () => kept)
    }
    throw new Error(`waiting for ${silent.map(({ node }) => node).join(', ')} to respond`)
  }

  /** Ends the pause. Returns why the count was not changed, if this node knows. */
  async #finish(
    name: TopicName,
    paused: Layout,
    plan: Placement,
    keys: Settings = {},
  ): Promise<string | undefined> {
    const { clock } = this.#context
    const obstacle = await this.#awaitSettled(name, paused)
    await this.#edit(name, (entry, layout) => {
      if (layout.generation !== paused.generation) return false
      beginChange(entry, clock.wallMs())
      if (obstacle !== undefined) {
        setResize(entry, layout, undefined)
        return true
      }
      if (layout.partitions.length === 1 && layout.resize!.count > 1)
        fixKeys(entry, this.#withFixedKeys(entry, keys), keys)
      finishResize(entry, layout, plan)
      return true
    })
    return obstacle
  }

  /** Returns undefined once all partitions are settled, and otherwise the reason. */
  async #awaitSettled(topic: TopicName, paused: Layout): Promise<string | undefined> {
    const { catalog, clock, peers, signal } = this.#context
    const endMs = clock.now() + this.progressOf(topic)!.leftMs
    const deadline = new Deadline(clock, endMs - clock.now(), signal)
    const isOver = (): boolean => catalog.get(topic)!.layout?.generation !== paused.generation
    const { count } = paused.resize!
    const from = paused.partitions.length
    const keepsBacklogs = count === 1 && from > 1 && peers.lacking('homes').length === 0
    const method = keepsBacklogs ? 'sync' : 'settle'
    // A retired partition that takes publishes again may have keys of any other.
    const asked = allPartitions(paused).slice(0, Math.max(from, count))
    const obstacles = await Promise.all(
      asked.map(({ shard }, partition) =>
        deadline
          .retry(() => this.#ask(method, shard, topic, paused), isOver)
          .catch((error: unknown) => `partition ${partition}: ${(error as Error).message}`),
      ),
    )
    // Near the limit, another node that runs the same change may have given up first.
    if (isOver() && endMs - clock.now() > ABANDONED_MS) return CANCELLED
    return obstacles.find((one) => typeof one === 'string')
  }

  /** @throws unless the shard's partition has this layout, and for `settle` no unfinished keyed message. */
  async #ask(
    method: 'settle' | 'sync',
    shard: number,
    topic: TopicName,
    { generation }: Layout,
  ): Promise<void> {
    const { peers, requests } = this.#context
    const leader = peers.leaderOf(shard)
    if (leader?.isServing !== true) throw new Error('it has no leader')
    const body = json.toBytes(SYNC_REQUEST, { topic, version: generation })
    await requests.send(leader.node.id, method, shard, body, REQUEST_MS)
  }

  /** The leader's side. Resolves once the stream has the pause, and checkpoints without unfinished keyed messages. */
  async #settle(shard: number, { topic, version }: SyncRequest): Promise<void> {
    const led = this.#context.shards.led.get(shard)
    await led?.sync(topic, version)
    const part = led?.find(topic)
    const { retired = [] } = this.#context.catalog.get(topic)?.layout ?? {}
    // A retired partition may never have had a log.
    if (led !== undefined && part === undefined && retired.some((one) => one.shard === shard))
      return
    if (led === undefined || part === undefined) throw new NotDelivered('its leader is changing')
    const channels = [undefined, ...part.channels.keys()]
    if (channels.every((one) => part.settings.forChannel(one).orderBy === 'off')) return
    const unsettled = unsettledIn(part)
    if (unsettled !== undefined) throw new NotDelivered(unsettled)
    // The next leader must not repeat a key's older messages while another partition delivers newer ones.
    for (const channel of part.channels.values()) part.saver.saveChannel(channel)
    await led.sync(topic, version)
  }

  /** Resumes publishes where the node that paused them has failed. Call once a second. */
  resumeAbandoned(): void {
    const { catalog, clock, logger } = this.#context
    const isAbandoned = (name: TopicName): boolean =>
      (this.progressOf(name)?.leftMs ?? 0) < -ABANDONED_MS
    for (const { name } of catalog.entries) {
      if (!isAbandoned(name) || this.#editing.has(name)) continue
      logger.warn(`the change of topic ${name}'s partition count was abandoned; resuming publishes`)
      this.#editLater(name, (entry, layout) => {
        if (!isAbandoned(name)) return false
        beginChange(entry, clock.wallMs())
        setResize(entry, layout, undefined)
        return true
      })
    }
  }

  /**
   * The topic's former counts whose partitions may still have ids. The others are removed from the catalog, or every node that
   * starts would probe them for another `windowMs`. Call once a second.
   */
  recentCounts(name: TopicName, windowMs: number): string[] {
    const recent = (layout: Layout | undefined): [string, number][] =>
      Object.entries(layout?.formerCounts ?? {}).filter(
        ([, version]) => this.#ageOf(name, version) < windowMs + PROBE_MARGIN_MS,
      )
    const hasExpired = (layout: Layout | undefined): boolean =>
      recent(layout).length < Object.keys(layout?.formerCounts ?? {}).length
    const known = this.#context.catalog.get(name)?.layout
    if (hasExpired(known) && !this.#editing.has(name)) {
      // No log depends on it, so the version stays.
      this.#editLater(name, (entry, layout) => {
        const left = recent(layout)
        const hadSplitNumbers = left.length > 0 ? layout.hadSplitNumbers : undefined
        entry.layout = { ...layout, formerCounts: Object.fromEntries(left), hadSplitNumbers }
        return hasExpired(layout)
      })
    }
    return recent(known).map(([count]) => count)
  }

  /** The shards with a former log of a node that may still have ids. */
  recentlyMoved(name: TopicName, windowMs: number): number[] {
    return allPartitions(this.#context.catalog.get(name)?.layout)
      .filter(({ movedAt }) => movedAt && this.#ageOf(name, movedAt) < windowMs + PROBE_MARGIN_MS)
      .map(({ shard }) => shard)
  }

  #editLater(name: TopicName, edit: (entry: TopicEntry, layout: Layout) => boolean): void {
    this.#editing.add(name)
    this.#edit(name, edit)
      // A later call tries again.
      .catch(() => undefined)
      .finally(() => this.#editing.delete(name))
  }

  /** Updates the entry if the topic is still partitioned. */
  #edit(name: TopicName, edit: (entry: TopicEntry, layout: Layout) => boolean): Promise<void> {
    return this.#retry(() =>
      this.#context.catalog.update(
        name,
        (entry) => entry.layout !== undefined && edit(entry, entry.layout),
      ),
    )
  }

  #retry<T>(attempt: () => Promise<T>): Promise<T> {
    const { clock, quorumTimeoutMs, signal } = this.#context
    return new Deadline(clock, quorumTimeoutMs, signal).retry(
      attempt,
      (error) => error instanceof ChangeRefused || error instanceof ResizeFailed,
    )
  }
}

/** Names the messages that a key's later ones must wait for. Deferred publishes are not among them. */
function unsettledIn(part: TopicPart): string | undefined {
  const { depth } = part.stats()
  if (depth > 0) return `${depth} messages wait in the topic, which is paused or has no channel`
  for (const channel of part.channels.values()) {
    if (channel.order === undefined) continue
    const stats = channel.depth.stats()
    const count = stats.depth + stats.inFlightCount
    if (count > 0) return `channel ${channel.name} has ${count} unfinished messages`
    if (channel.order.mayHaveKeys) return `channel ${channel.name} has messages waiting for a retry`
  }
  return undefined
}
