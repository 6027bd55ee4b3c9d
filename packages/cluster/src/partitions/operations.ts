import { isKeptTopic, TopicFull } from '@tsq/broker'
import { isRecordTopic, type TopicName } from '@tsq/protocol'

import * as json from '../json-codec.ts'
import {
  applyChange,
  beginChange,
  type Change,
  checkChannelOrders,
  checkKeys,
  partition,
  type Partitioning,
} from './catalog/changes.ts'
import {
  allPartitions,
  channelIn,
  hasApplied,
  type Operation,
  PAUSE_MS,
  SCHEDULES_SHARD,
  type TopicEntry,
} from './catalog/entry.ts'
import { checkUnprotected } from './catalog/protection.ts'
import { checkQueueCount } from './catalog/queue.ts'
import { Converter } from './conversion/converter.ts'
import { type Prepared, prepareFirstPartitions } from './conversion/first-partitions.ts'
import { type Growth, growthOf } from './conversion/growth.ts'
import { Deadline } from './deadline.ts'
import { ChangeOutdated, ChangeRefused, ResizeFailed } from './errors.ts'
import { fixesKeys, untilUpgraded } from './fixed-keys.ts'
import { NumberKeysMigration } from './migrations/number-keys.ts'
import { SpreadQueuesMigration } from './migrations/spread-queues.ts'
import type { OperationsContext } from './operations-context.ts'
import { liveOwners, placement } from './owners.ts'
import { NO_LOG, SYNC_REQUEST, type SyncRequest } from './peers/messages.ts'
import { takesRequests } from './peers/peers.ts'
import { Resizer } from './resizer.ts'
import { withStreams } from './shard-streams.ts'

/** For a topic without partitions. Long enough for a NATS election, and shorter than the commands' request timeout. */
const WRITE_MS = 8_000
const SYNC_MS = 3_000
/** How long a request to grow waits before it reports the progress. */
const PROGRESS_MS = 2_000

export interface ChangeOptions {
  /** Makes a request that is sent to several nodes count once. */
  readonly requestId?: string | undefined
  /** How long a change of the partition count may pause publishes. */
  readonly maxPauseMs?: number | undefined
  /** Refuses the change with `ChangeOutdated` if the entry is newer than this version. */
  readonly ifVersion?: number | undefined
  /** Fails with `ResizeFailed` rather than partition a topic at the cost of its order or its ids. */
  readonly isStrict?: boolean | undefined
  /** Gets a sentence for each thing that partitioning could not keep. */
  readonly warn?: ((text: string) => void) | undefined
}

export interface GrowOptions extends Pick<ChangeOptions, 'maxPauseMs'> {
  /** The partitions of a topic that has none yet. */
  readonly count: number
  readonly isDryRun: boolean
}

/** A topic's layout, and a revision of the catalog that has it. */
interface KnownLayout {
  readonly generation: number
  readonly revision: number
}

/** Changes a topic in the whole cluster. */
export class Operations {
  readonly resizer: Resizer
  readonly numberKeys: NumberKeysMigration
  readonly spreadQueues: SpreadQueuesMigration
  readonly converter: Converter
  /** Called after a change that has left a topic without partitions. */
  ensureHome: (name: TopicName) => Promise<void> = () => Promise.resolve()
  readonly #context: OperationsContext
  /** The topic of each change that is under way. */
  readonly #changing: TopicName[] = []

  constructor(context: OperationsContext) {
    this.#context = context
    this.resizer = new Resizer(context)
    this.numberKeys = new NumberKeysMigration(context, this.resizer)
    this.spreadQueues = new SpreadQueuesMigration(context, (name) =>
      this.change(name, { kind: 'set', values: { partitions: 1 } }),
    )
    this.converter = new Converter(context, (name) => this.confirm(name))
  }

  /** Resolves once every node and partition has the topic's entry. @throws if time runs out. */
  confirm(name: TopicName): Promise<void> {
    return this.#confirm(name, this.#deadline(), [])
  }

  isChanging(name: TopicName): boolean {
    return this.#changing.includes(name)
  }

  #deadline(): Deadline {
    const { clock, quorumTimeoutMs, signal } = this.#context
    return new Deadline(clock, quorumTimeoutMs, signal)
  }

  /** A node id that no node has used, for the message ids of a new log in a shard. */
  async spareNodeId(): Promise<number> {
    return (await placement(this.#context)).spareNodeId
  }

  /**
   * Resolves once the catalog and this node have the change, and the stream of every partition too.
   *
   * @throws {ChangeRefused}, {ResizeFailed}, {TopicFull}, or another error if time ran out. The change may then still take effect.
   */
  async change(name: TopicName, change: Change, options: ChangeOptions = {}): Promise<void> {
    this.#changing.push(name)
    try {
      await this.#change(name, change, options)
    } finally {
      this.#changing.splice(this.#changing.indexOf(name), 1)
    }
    // A declaration has several changes, of which a later one may state the partitions.
    if (options.ifVersion === undefined) await this.ensureHome(name)
  }

  async #change(name: TopicName, change: Change, options: ChangeOptions): Promise<void> {
    const { requestId = this.#newRequestId(), maxPauseMs = PAUSE_MS.default } = options
    const { catalog, clock, quorumTimeoutMs, signal } = this.#context
    const values = change.kind === 'set' ? change.values : {}
    checkQueueCount(catalog.get(name), Number(values['partitions']))
    let before = catalog.get(name)?.layout
    let prepared: Prepared | undefined
    let { ifVersion } = options
    if (before === undefined && values['partitions']) {
      checkPartitionable(name)
      const { isStrict = false, warn = ignore } = options
      const request = { values, maxPauseMs, requestId, ifVersion, isStrict, warn }
      prepared = await prepareFirstPartitions(this.#context, this.converter, name, request)
      ifVersion = prepared.ifVersion
      before = catalog.get(name)?.layout
    } else if (before !== undefined) {
      this.#checkForOlderNodes(catalog.get(name)!, change)
    }
    const isPartitioning = before === undefined && Boolean(values['partitions'])
    // A conversion may have settled for one partition, and the same request must not undo that.
    if (before && !prepared && values['partitions'] && !hasApplied(catalog.get(name)!, requestId)) {
      const isOther =
        values['partitions'] !== before.partitions.length || before.resize !== undefined
      if (isOther) {
        if (catalog.get(name)!.version > (ifVersion ?? Infinity)) throw new ChangeOutdated()
        await this.resizer.resize(name, values, maxPauseMs, requestId)
        ifVersion = undefined
      }
    }
    const limitMs = before === undefined && !isPartitioning ? WRITE_MS : quorumTimeoutMs
    const deadline = new Deadline(clock, limitMs, signal)
    if (before !== undefined && this.#mayFill(name, change))
      await this.#checkRoom(name, change, requestId, deadline)
    // They have a request id of their own, since a conversion has committed under that of the change.
    const addChannels = (entry: TopicEntry): boolean => {
      if (change.kind !== 'set' || change.initial === undefined) return false
      if (!beginChange(entry, clock.wallMs(), `${requestId}/channels`)) return false
      applyChange(entry, { kind: 'create', initial: change.initial })
      return true
    }
    const write = async (): Promise<void> => {
      const plan = isPartitioning ? await this.plan(name, values, prepared!) : undefined
      await catalog.update(name, (entry) => {
        const isOutdated = entry.version > (ifVersion ?? Infinity)
        if (!beginChange(entry, clock.wallMs(), requestId)) return addChannels(entry)
        if (isOutdated) throw new ChangeOutdated()
        checkCount(entry, values)
        checkUnprotected(entry, change)
        if (plan !== undefined && entry.layout === undefined) partition(entry, plan)
        else applyChange(entry, change)
        addChannels(entry)
        return true
      })
    }
    const known = this.#knownLayout(name)
    await deadline.retry(
      write,
      (error) => error instanceof ChangeRefused || error instanceof ResizeFailed,
    )
    await this.#confirm(
      name,
      deadline,
      allPartitions(before).map(({ shard }) => shard),
      known,
    )
  }

  /**
   * Partitions a topic if necessary, and moves every log of it into a partition. The work goes on in
   * the background, so the caller repeats this until it is done.
   *
   * @throws like {@link change}.
   */
  async grow(name: TopicName, options: GrowOptions): Promise<Growth> {
    const { count, isDryRun, maxPauseMs = PAUSE_MS.default } = options
    checkPartitionable(name)
    checkQueueCount(this.#context.catalog.get(name), count)
    const values = { partitions: count }
    if (isDryRun || !this.converter.has(name)) {
      const growth = await growthOf(this.#context, name, count)
      if (isDryRun || growth.state === 'done' || growth.state === 'missing') return growth
      if (growth.problems.length > 0) throw new ResizeFailed(growth.problems.join('; '))
      if (growth.sources.length === 0 && growth.partitions === 0)
        await this.change(name, { kind: 'set', values }, { maxPauseMs, isStrict: true })
    }
    const request = {
      values,
      maxPauseMs,
      requestId: this.#newRequestId(),
      isStrict: true,
      warn: ignore,
    }
    const hasEnded = await this.converter.convert(name, request, PROGRESS_MS)
    const after = await growthOf(this.#context, name, count)
    return hasEnded && after.state !== 'needed'
      ? after
      : { ...after, state: 'copying', problems: [] }
  }

  /**
   * For a caller that changes something else first. Makes the checks of {@link change} that need only
   * what this node knows.
   *
   * @throws {ChangeRefused}
   */
  checkSettings(name: TopicName, values: Partitioning['values']): void {
    checkQueueCount(this.#context.catalog.get(name), Number(values['partitions']))
    if (!this.fixesKeys(Number(values['partitions']))) return
    const { settings, channels } = this.#context.topics.describe(name)
    checkChannelOrders({ ...settings, ...values }, channels)
  }

  /** Whether this many partitions fix a topic's `order_by` and `dedupe_by`, and forbid a channel an order of its own. */
  fixesKeys(count: number): boolean {
    return fixesKeys(this.#context.peers, count)
  }

  /** @throws {ChangeRefused} if the change needs one partition's freedom of keys, which a running node does not know of. */
  #checkForOlderNodes(entry: TopicEntry, change: Change): void {
    if (!this.fixesKeys(1) || (change.kind !== 'set' && change.kind !== 'create')) return
    const when = untilUpgraded(this.#context.peers)
    if (change.kind === 'set') checkKeys(entry, change.values, change.channel, when)
    for (const [channel, values] of change.initial ?? []) checkKeys(entry, values, channel, when)
  }

  /** Whether the change moves a channel that has a `max_depth`. */
  #mayFill(name: TopicName, change: Change): boolean {
    if (seekIn(change) === undefined) return false
    const { maxDepth } = this.#context.broker
      .settingsOf(name)
      .forChannel(change.channel, initialIn(change))
    return Math.min(maxDepth.messages, maxDepth.bytes) < Infinity
  }

  /**
   * Asks the leader of every partition whether a seek fits. Once it is in the catalog, none can
   * refuse it.
   *
   * @throws {TopicFull}
   */
  async #checkRoom(
    name: TopicName,
    change: Change,
    requestId: string,
    deadline: Deadline,
  ): Promise<void> {
    const { catalog } = this.#context
    const { layout, version } = catalog.get(name)!
    const request = { topic: name, version, proposed: seekIn(change), settings: initialIn(change) }
    const responses = await Promise.all(
      allPartitions(layout).map(({ shard }) => deadline.retry(() => this.#sync(shard, request))),
    )
    const refusal = responses.find(({ length }) => length > 0)
    if (refusal === undefined) return
    // Another node may have made the change while it still fitted. This request then moves nothing.
    await deadline.retry(() => catalog.refresh())
    const entry = catalog.get(name)!
    const exists = change.kind === 'create' && channelIn(entry, change.channel!) !== undefined
    if (!exists && !hasApplied(entry, requestId)) throw new TopicFull(refusal.toString())
  }

  #newRequestId(): string {
    return Math.floor(this.#context.random() * 2 ** 52).toString(36)
  }

  /** Chooses the shards of a topic's first partitions, and creates their streams. */
  async plan(
    name: TopicName,
    values: Partitioning['values'],
    { local, outside }: Prepared,
  ): Promise<Partitioning> {
    const count = Number(values['partitions'])
    if (this.fixesKeys(count)) checkChannelOrders({ ...local.settings, ...values }, local.channels)
    const requiredShard = (await this.#mayHaveScheduleLog(name)) ? SCHEDULES_SHARD : undefined
    const placed = await placement(this.#context, name)
    const prepared = await withStreams(this.#context, { ...placed, requiredShard }, count)
    return { ...prepared, values, local, outside }
  }

  /**
   * The log of a topic's schedules must become one of its partitions, or only the consumers on its
   * leader would get its messages. A wrong "yes" only places a partition less evenly.
   */
  async #mayHaveScheduleLog(topic: TopicName): Promise<boolean> {
    if (!this.#context.shards.servedTerms.some(({ shard }) => shard === SCHEDULES_SHARD))
      return false
    return this.#sync(SCHEDULES_SHARD, { topic, version: 0, asksForLog: true }).then(
      (response) => response.toString() !== NO_LOG,
      () => true,
    )
  }

  #knownLayout(name: TopicName): KnownLayout | undefined {
    const { catalog } = this.#context
    const layout = catalog.get(name)?.layout
    return layout && { generation: layout.generation, revision: catalog.revisionOf(name) }
  }

  /**
   * @param formerShards those of a topic that may have just been deleted.
   * @param known from before the change. If the node that made this layout has failed before confirming
   * it, that is done now. It need not wait for a stopped node that has the layout and lacks only this change.
   */
  async #confirm(
    name: TopicName,
    deadline: Deadline,
    formerShards: number[],
    known?: KnownLayout,
  ): Promise<void> {
    const { catalog } = this.#context
    const written = catalog.get(name)!
    if (written.layout !== undefined && written.confirmed < written.layout.generation) {
      const revision =
        known?.generation === written.layout.generation ? known.revision : catalog.revisionOf(name)
      await deadline.retry(() => this.#checkNodesHave(revision))
      // They have added the channels that only they had.
      await deadline.retry(() => catalog.refresh())
    }
    const { layout, version } = catalog.get(name)!
    const shards = layout ? allPartitions(layout).map(({ shard }) => shard) : formerShards
    await Promise.all(
      shards.map((shard) => deadline.retry(() => this.#sync(shard, { topic: name, version }))),
    )
    if (layout === undefined) return
    await deadline.retry(async () => {
      await catalog.update(name, (entry) => {
        const isNewer = entry.confirmed < version
        entry.confirmed = version
        return isNewer
      })
      if (catalog.get(name)!.confirmed < version) await catalog.refresh()
    })
  }

  /** A node that does not know of the partitions would store publishes in its own log. */
  async #checkNodesHave(revision: number): Promise<void> {
    const behind = (await liveOwners(this.#context)).filter(({ catalog = 0 }) => catalog < revision)
    if (behind.length === 0) return
    throw new Error(`waiting for ${behind.map(({ node }) => node).join(', ')} to apply it`)
  }

  async #sync(shard: number, request: SyncRequest): Promise<Buffer> {
    const { peers, requests } = this.#context
    const leader = peers.leaderOf(shard)
    if (leader === undefined || !takesRequests(leader))
      throw new Error(`shard ${shard} has no leader`)
    try {
      return await requests.send(
        leader.node.id,
        'sync',
        shard,
        json.toBytes(SYNC_REQUEST, request),
        SYNC_MS,
      )
    } catch (cause) {
      throw new Error(`not confirmed by shard ${shard}: ${(cause as Error).message}`, { cause })
    }
  }
}

function ignore(): void {}

/** @throws {ChangeRefused} */
function checkPartitionable(name: TopicName): void {
  if (!isKeptTopic(name)) return
  const what = isRecordTopic(name) ? 'records' : 'dead letters'
  throw new ChangeRefused(`partitions: ${what} stay in the partition of their message`)
}

function initialIn(change: Change): Partitioning['values'] | undefined {
  return change.kind === 'create' ? change.initial?.get(change.channel!) : undefined
}

function seekIn(change: Change): Operation | undefined {
  if (change.kind === 'create') return change.start
  return change.kind === 'seek' ? change : undefined
}

/** @throws {ResizeFailed} if a concurrent request has set another partition count. */
function checkCount({ layout }: TopicEntry, values: Partitioning['values']): void {
  const count = layout?.partitions.length
  if (count === undefined || !values['partitions'] || values['partitions'] === count) return
  throw new ResizeFailed(`another request has just set ${count} partitions; repeat the change`)
}
