// Hot: chooses the partition of every message.

import {
  idFormsOf,
  IntentReader,
  type NamedMessage,
  Partitioner,
  type Position,
  type Publisher,
  PublishFailure,
  type RawValue,
  type TopicRouter,
} from '@tsq/broker'
import {
  fieldsOf,
  CHANGING_PARTITIONS,
  type ChannelName,
  isEphemeralName,
  type TopicName,
} from '@tsq/protocol'

import {
  allPartitions,
  type Layout,
  type Partition,
  settingsOf,
  type TopicEntry,
  undrainedPartitions,
  unfinishedRestore,
} from '../catalog/entry.ts'
import type { IdRequests } from '../ids/id-requests.ts'
import { encodeTarget } from './batch.ts'
import type { Forwarder } from './forwarder.ts'
import type { SharedIds } from './id-queue.ts'
import { RoutedPublisher, type Routes } from './routed-publisher.ts'

const MIXED_NUMBERS =
  'gets both numbers, such as 7, and strings or headers such as "7". Those still go to different partitions, with no order or deduplication between them. ' +
  'nsqd migrates the topic at a moment when it has no unfinished message. Until then, write the value in one form, in the body only'

/** How the topic was routed under an earlier partition count. */
interface FormerRouting {
  /** Undefined if the keys have changed since, so that any of the partitions may have an id. */
  readonly partitioner: Partitioner | undefined
  readonly count: string
}

export interface RouterHost {
  readonly idRequests: IdRequests
  tracksIds(topic: TopicName): boolean
  /** The topic's `dedupe_by`, which may come from the configuration file. Undefined if nobody has stated one. */
  dedupeByOf(entry: TopicEntry): RawValue | undefined
  /** Why this node refuses all publishes; undefined while it does not. */
  refusal(): PublishFailure | undefined
  forwarderOf(shard: number): Forwarder
  proberOf(shard: number): Forwarder
  leads(shard: number): boolean
  locate(topic: TopicName, message: NamedMessage): Position | Promise<void>
  ensureChannel(
    topic: TopicName,
    channel: ChannelName,
    from?: Position,
    isOfTool?: boolean,
  ): Promise<void> | undefined
  warn(topic: TopicName, text: string): void
  onDefect(error: unknown): void
}

function keysOf({ settings, layout }: TopicEntry): string {
  return JSON.stringify([
    settings['order_by']?.value,
    settings['dedupe_by']?.value,
    layout?.rekeyedAt,
  ])
}

/** Routes the publishes to one generation of a partitioned topic. */
export class Router implements TopicRouter, Routes {
  readonly name: TopicName
  readonly generation: number
  readonly target: Buffer
  readonly joinsNumbers: boolean
  /** Set once the topic is deleted or has another layout. */
  isClosed = false
  readonly #host: RouterHost
  readonly #keys: string
  readonly #routes: readonly { readonly shard: number; readonly forwarder: Forwarder }[]
  readonly #partitioner: Partitioner
  readonly #pause: string | undefined
  /** The partitions that may have ids. */
  #undrained: readonly Partition[]
  /** The shard of each partition, by the number that it had when the router was made. Undefined once it is drained. */
  #shards: readonly (number | undefined)[]
  #former: readonly FormerRouting[]
  /** The former routings whose ids may still be within `dedupe_for`. */
  #probed: readonly FormerRouting[]
  /**
   * The shards into which a node's own log was moved, and whose ids may still be within
   * `dedupe_for`.
   */
  #moved: readonly number[]
  readonly #probers: Forwarder[] = []
  /** Set if messages with one id can belong to different partitions, because they are routed by key. */
  readonly #sharedIds: SharedIds | undefined
  readonly #isRoutedById: boolean
  readonly #isIdInHeader: boolean
  #lastUnkeyed = 0

  constructor(entry: TopicEntry, layout: Layout, host: RouterHost) {
    const { generation, partitions, formerCounts = {}, resize, rekeyedAt = 0 } = layout
    const { order_by: orderBy = 'off', dedupe_by: stored } = settingsOf(entry)
    const stated = host.dedupeByOf(entry)
    const dedupeBy = stated ?? 'id'
    this.name = entry.name
    this.generation = generation
    this.target = this.targetFor(undefined)
    this.joinsNumbers = layout.joinsNumbers === true
    this.#host = host
    this.#keys = keysOf(entry)
    this.#routes = partitions.map(({ shard }) => ({ shard, forwarder: host.forwarderOf(shard) }))
    const partitionerOf = (count: number, joinsNumbers = this.joinsNumbers): Partitioner =>
      new Partitioner(count, String(orderBy), String(dedupeBy), joinsNumbers)
    this.#partitioner = partitionerOf(partitions.length)
    const [setting, source] = orderBy === 'off' ? ['dedupe_by', dedupeBy] : ['order_by', orderBy]
    if (!this.joinsNumbers && partitions.length > 1 && fieldsOf(String(source)).length > 0) {
      this.#partitioner.onMixedNumbers = () =>
        host.warn(entry.name, `${setting}=${source} ${MIXED_NUMBERS}`)
    }
    // Without a stated `dedupe_by`, the topic may have stored messages that were not routed by their id.
    this.#isRoutedById = orderBy === 'off' && (stated ?? 'off') !== 'off'
    this.#isIdInHeader = dedupeBy === 'id'
    this.#pause =
      resize && `topic ${entry.name}${CHANGING_PARTITIONS}${resize.count} partitions; retry`
    this.#pause ??= unfinishedRestore(entry)
    this.#shards = allPartitions(layout).map(({ shard }) => shard)
    const formerRules = layout.hadSplitNumbers ? [true, false] : [this.joinsNumbers]
    this.#former = Object.entries(dedupeBy === 'off' ? {} : formerCounts).flatMap(
      ([count, endedAt]): FormerRouting[] =>
        endedAt < rekeyedAt || stated !== stored
          ? [{ partitioner: undefined, count }]
          : formerRules.map((joins) => ({
              partitioner: partitionerOf(Number(count), joins),
              count,
            })),
    )
    this.#probed = this.#former
    this.#undrained = allPartitions(layout)
    const moved = this.#undrained.filter(({ movedAt }) => movedAt !== undefined)
    this.#moved = dedupeBy === 'off' ? [] : moved.map(({ shard }) => shard)
    this.forgetDrained(layout)
    if (orderBy === 'off' || dedupeBy === 'off' || this.#undrained.length === 1) return
    this.#sharedIds = {
      target: { topic: entry.name, generation },
      shards: this.#undrained.map(({ shard }) => shard),
      intents: new IntentReader(String(dedupeBy)),
      requests: host.idRequests,
      running: new Set(),
      waitingBytes: 0,
    }
  }

  /**
   * Whether this router routes by the given entry. The generation alone does not tell. Within one, a
   * conversion can add retired partitions, a drained one can get a message, and a topic with one partition can get other keys.
   */
  isFor(entry: TopicEntry): boolean {
    const { layout } = entry
    if (layout?.generation !== this.generation) return false
    const isKnown = ({ shard, movedAt }: Partition): boolean =>
      this.#undrained.some((one) => one.shard === shard && one.movedAt === movedAt)
    return undrainedPartitions(layout).every(isKnown) && keysOf(entry) === this.#keys
  }

  /**
   * Stops asking the partitions that are drained or removed. A new router would not do, because a
   * connection that always has a publish pending keeps its router.
   */
  forgetDrained(layout: Layout): void {
    this.#undrained = undrainedPartitions(layout)
    const shards = this.#undrained.map(({ shard }) => shard)
    this.#shards = this.#shards.map((shard) => shards.find((one) => one === shard))
    this.#moved = this.#moved.filter((shard) => shards.includes(shard))
    if (this.#sharedIds !== undefined) this.#sharedIds.shards = shards
    if (shards.length > 1) return
    this.#moved = []
    this.#probed = this.#former = []
  }

  get sharedIds(): SharedIds | undefined {
    const isShared = this.#sharedIds !== undefined && this.#undrained.length > 1
    return isShared && this.#host.tracksIds(this.name) ? this.#sharedIds : undefined
  }

  /** Resolves once the publishes that wait for a check of their ids are stored or have failed. */
  async flushed(): Promise<void> {
    if (this.#sharedIds !== undefined) await Promise.all(this.#sharedIds.running)
  }

  forwarderOf(shard: number): Forwarder {
    return this.#host.forwarderOf(shard)
  }

  get refusal(): PublishFailure | undefined {
    if (this.#pause !== undefined) return new PublishFailure('maintenance', this.#pause)
    return this.#host.refusal()
  }

  /**
   * Stops probing for all former partition counts but `counts`, and in all moved logs but those in
   * `shards`.
   */
  probeOnly(counts: readonly string[], shards: readonly number[]): void {
    if (this.#moved.length === 0 && this.#former.length === 0) return
    this.#moved = this.#moved.filter((shard) => shards.includes(shard))
    this.#probed = this.#former.filter(({ count }) => counts.includes(count))
  }

  probersFor(source: Buffer, headers: number, body: number, end: number): readonly Forwarder[] {
    const probers = this.#probers
    if (probers.length > 0) probers.length = 0
    if (this.#probed.length === 0 && this.#moved.length === 0) return probers
    if (this.#isIdInHeader && headers === body) return probers
    const current = this.#partitioner.partitionOf(source, headers, body, end)
    if (current === -1) return probers
    for (const shard of this.#moved)
      if (shard !== this.#shards[current]) probers.push(this.#host.proberOf(shard))
    for (const { partitioner, count } of this.#probed) {
      if (partitioner !== undefined)
        this.#addProber(partitioner.partitionOf(source, headers, body, end), current)
      else for (let former = 0; former < Number(count); former++) this.#addProber(former, current)
    }
    return probers
  }

  #addProber(former: number, current: number): void {
    const shard = this.#shards[former]
    if (former === current || shard === undefined) return
    const prober = this.#host.proberOf(shard)
    if (!this.#probers.includes(prober)) this.#probers.push(prober)
  }

  /**
   * The shards to which a message with this publish id is sent. There are two if the id may also be
   * a number. Undefined if other shards may have a pending message with the id too, because of its
   * key or an earlier layout.
   */
  shardsOfId(publishId: string): number[] | undefined {
    if (!this.#isRoutedById || this.#probed.length > 0 || this.#moved.length > 0) return undefined
    return idFormsOf(publishId).map(
      (id) => this.#routes[this.#partitioner.partitionOfValue(id, 0, id.length)]!.shard,
    )
  }

  targetFor(channel: ChannelName | undefined, isReturn?: boolean): Buffer {
    return encodeTarget({ topic: this.name, generation: this.generation, channel, isReturn })
  }

  forwarderFor(source: Buffer, headers: number, body: number, end: number): Forwarder | undefined {
    if (this.#routes.length === 1) return this.#routes[0]!.forwarder
    const partition = this.#partitioner.partitionOf(source, headers, body, end)
    return partition === -1 ? undefined : this.#routes[partition]!.forwarder
  }

  /**
   * Chooses round robin among the partitions that this node leads, or among all partitions if the
   * node leads none.
   */
  anyForwarder(): Forwarder {
    const routes = this.#routes
    for (let tried = 0; tried <= routes.length; tried++) {
      this.#lastUnkeyed = (this.#lastUnkeyed + 1) % routes.length
      if (this.#host.leads(routes[this.#lastUnkeyed]!.shard)) break
    }
    return routes[this.#lastUnkeyed]!.forwarder
  }

  openPublisher(): Publisher {
    return new RoutedPublisher(this)
  }

  locate(message: NamedMessage): Position | Promise<void> {
    return this.#host.locate(this.name, message)
  }

  ensureChannel(
    name: ChannelName,
    from: Position | undefined,
    isOfTool?: boolean,
  ): Promise<void> | undefined {
    if (isEphemeralName(name)) return undefined
    return this.#host.ensureChannel(this.name, name, from, isOfTool)
  }

  onDefect(error: unknown): void {
    this.#host.onDefect(error)
  }
}
