// Turns the logs that nodes have of a topic into partitions. See docs/dev/partitions.md#turning-a-log-into-a-partition.
//
//   join    every node agrees to take part in no other conversion of the topic
//   copy    each node with a log takes over a shard, and copies the log into it while both serve
//   pause   the topic's publishes and requests wait on every node
//   seal    the sources freeze; the copies get the rest and the checkpoints, and are opened and verified
//   commit  one compare-and-set in the catalog, on which each node empties its source and serves the copy
//
// Any node may cancel instead, with another compare-and-set. The sources then go on as before.

import { partitionIdPrefix } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { pause } from '../../replication/retry.ts'
import {
  beginChange,
  checkChannelOrders,
  type LocalTopic,
  type Partitioning,
  type Placement,
  type Settings,
} from '../catalog/changes.ts'
import {
  emptyEntry,
  fixedSettings,
  outcomeOf,
  type Partition,
  SCHEDULES_SHARD,
  settingsOf,
  type TopicEntry,
} from '../catalog/entry.ts'
import { retryForQuorum } from '../deadline.ts'
import { ChangeRefused, ResizeFailed } from '../errors.ts'
import { fixesKeys, isOrdered, withFixedKeys } from '../fixed-keys.ts'
import type { OperationsContext } from '../operations-context.ts'
import { placement } from '../owners.ts'
import { OWN } from '../remote/earlier-logs.ts'
import { withStreams } from '../shard-streams.ts'
import { agreementOf, askToAgree, withRatesForCluster } from './agreement.ts'
import { type Commit, commitConversion } from './entry-changes.ts'
import type { Destination, Member, Step, StepRequest } from './messages.ts'
import { ask, freeShards, obstaclesTo, type Source, sourcesOf } from './survey.ts'

const DRAIN_CHECK_MS = 100
/** During the copy, this many rounds of requests in a row may fail. */
const MAX_FAILED_ROUNDS = 2

export interface ConversionRequest {
  /** The settings to set, with `partitions`. They are ignored for a topic that is partitioned. */
  readonly values: Settings
  /** How long publishes may wait for ordered channels to drain. */
  readonly maxPauseMs: number
  readonly requestId: string
  /** Whether to fail or to use fewer partitions, where the request would lose an order, a pause or a setting. */
  readonly isStrict: boolean
  /** Otherwise this gets a sentence for each such loss. */
  readonly warn: (text: string) => void
}

type NodeDestination = Destination & { readonly node: string }

/** Another conversion is running, or the logs are no longer those that were planned for. */
export class PlanOutdated extends Error {}

/** Whether every node keeps the keys of retired partitions in order with those of the others. */
export function sharesKeys({ peers }: OperationsContext): boolean {
  return peers.lacking('homes').length === 0
}

/** The topic as the catalog should have it. @throws {ResizeFailed}, {ChangeRefused} */
export function agreedTopic(
  context: OperationsContext,
  members: readonly Member[],
  values: Settings,
  isStrict: boolean,
): LocalTopic {
  const { topic, differences } = agreementOf(members, values)
  if (topic === undefined) throw new ResizeFailed('the topic was deleted')
  if (isStrict && differences.length > 0)
    throw new ResizeFailed(differences.map(askToAgree).join('; '))
  const isFixed = fixesKeys(context.peers, Number(values['partitions']))
  const agreed = isFixed ? withFixedKeys(topic, values) : topic
  if (isFixed) checkChannelOrders({ ...agreed.settings, ...values }, agreed.channels)
  if (isStrict && !sharesKeys(context) && isOrdered(agreed, values) && hasOrderToKeep(members))
    checkBacklogs(sourcesOf(members).filter(({ isDraining }) => !isDraining))
  return agreed
}

/** False if only the request brings an order. */
function hasOrderToKeep(members: readonly Member[]): boolean {
  return members.some(({ report: { topic } }) => topic && isOrdered(topic))
}

/** @param left the logs of an ordered topic that keep a backlog. @throws {ResizeFailed} */
function checkBacklogs(left: readonly Source[]): void {
  if (left.length <= 1) return
  const each = left.map(({ member, unsettled }) => `on ${member.address}, ${unsettled}`)
  throw new ResizeFailed(
    `the order can be kept only if at most one log has a backlog, but ${each.join('; ')}. Let consumers catch up, or allow a longer pause (tsq: --max-pause)`,
  )
}

function orderWarning({ member, messages }: Source): string {
  return `${messages} earlier messages of ${member.address} are delivered, but not in order with new ones`
}

export function laterRunsWarning({ member }: Source): string {
  return `the delayed, dead and recorded messages of ${member.address} may run beside newer ones of their key`
}

function rank({ unsettled, mayRunLater }: Source): number {
  return unsettled === undefined ? Number(mayRunLater) : 2
}

/**
 * The first one takes the new messages if there is only one partition. The backlogs of the others go
 * before its own, in this order. A restored log is older than a node's own.
 *
 * @param areAllRetired whether the topic has its partitions already.
 */
export function inPartitionOrder(sources: readonly Source[], areAllRetired = false): Source[] {
  const ranked = sources.toSorted((a, b) => rank(b) - rank(a) || b.bytes - a.bytes)
  const newest = ranked.find(({ source, unsettled }) => source === OWN && unsettled !== undefined)
  const first = areAllRetired ? undefined : (newest ?? ranked[0])
  const group = (one: Source): number => (one === first ? -1 : Number(one.source === OWN))
  return ranked.toSorted((a, b) => group(a) - group(b))
}

/** One attempt, on the node that runs it. */
export class Conversion {
  readonly #context: OperationsContext
  readonly #topic: TopicName
  readonly #request: ConversionRequest
  /** The version of the entry when the first attempt began. */
  readonly #requestedAt: number
  readonly #id: string
  /** The entry when the attempt began. */
  readonly #before: TopicEntry
  /** With their latest reports. */
  #members: readonly Member[]
  readonly #destinations: NodeDestination[] = []
  readonly #warnings: string[] = []

  constructor(
    context: OperationsContext,
    topic: TopicName,
    members: readonly Member[],
    request: ConversionRequest,
    requestedAt: number,
  ) {
    this.#requestedAt = requestedAt
    this.#context = context
    this.#topic = topic
    this.#members = members
    this.#request = request
    this.#id = Math.floor(context.random() * 2 ** 52).toString(36)
    this.#before = context.catalog.get(topic) ?? emptyEntry(topic)
  }

  /** @throws {PlanOutdated}, {ChangeRefused} or {ResizeFailed} if nothing has changed, and another error if that is unknown. */
  async run(): Promise<void> {
    try {
      const commit = await this.#prepare().catch((cause: unknown) => {
        if (cause instanceof PlanOutdated || cause instanceof ChangeRefused) throw cause
        throw new ResizeFailed((cause as Error).message, { cause })
      })
      await this.#commit(commit)
      for (const text of this.#warnings) this.#request.warn(text)
    } catch (error) {
      // A node that misses this gives up by itself.
      await Promise.allSettled(this.#members.map((member) => this.#ask(member, 'leave')))
      throw error
    }
  }

  async #prepare(): Promise<Commit> {
    const isPartitioned = this.#before.layout !== undefined
    const placed = await retryForQuorum(this.#context, () => placement(this.#context))
    await this.#join()
    const obstacles = obstaclesTo(this.#context, this.#topic, this.#members)
    if (obstacles.length > 0) throw new Error(obstacles.join('; '))
    if (!isPartitioned)
      agreedTopic(this.#context, this.#members, this.#request.values, this.#request.isStrict)
    const prepared = await this.#chooseShards(placed)
    await this.#reach('copy')
    // The small logs have grown while the largest was copied, which must not lengthen the pause.
    await this.#reach('catch up')
    await this.#reach('pause')
    const partitioning = isPartitioned ? undefined : await this.#plan(prepared)
    const version = Math.min(...sourcesOf(this.#members).map(({ member }) => member.report.version))
    const commit = { id: this.#id, partitioning, version, ...this.#partitions(placed) }
    const settings = partitioning && { ...partitioning.local.settings, ...partitioning.values }
    await this.#reach('seal', settings ?? settingsOf(this.#before))
    return commit
  }

  /** Every conversion asks the nodes in the same order, so of two, one gets them all. */
  async #join(): Promise<void> {
    const joined: Member[] = []
    for (const member of this.#members.toSorted((a, b) => (a.id < b.id ? -1 : 1))) {
      joined.push(await this.#ask(member, 'join'))
      if (joined.at(-1)!.report.conversion !== this.#id) throw new PlanOutdated()
    }
    this.#members = joined
    const { catalog } = this.#context
    await retryForQuorum(this.#context, () => catalog.refresh())
    if (sourcesOf(joined).length === 0) throw new PlanOutdated()
    this.#checkLayout(catalog.get(this.#topic) ?? this.#before)
  }

  #checkLayout({ layout, deleted, partitionCount }: TopicEntry): void {
    const before = this.#before
    if (deleted !== before.deleted) throw new ResizeFailed('the topic was deleted')
    if (
      layout?.generation !== before.layout?.generation ||
      partitionCount !== before.partitionCount
    )
      throw new PlanOutdated()
  }

  /** Chooses a shard for each log, and creates the streams that those and the further partitions need. */
  async #chooseShards(placed: Placement): Promise<Placement> {
    const { peers } = this.#context
    const count = this.#before.layout === undefined ? Number(this.#request.values['partitions']) : 0
    // Leaders may change while the streams are created, which must not change the choice.
    const free = freeShards(this.#context, this.#topic, this.#members)
    const leaders = new Map(free.map((shard) => [shard, peers.leaderOf(shard)?.node.id]))
    const choose = (plan: Placement): NodeDestination[] => this.#destinationsFor(plan, leaders)
    const prepared = await retryForQuorum(
      this.#context,
      () => withStreams(this.#context, placed, count, choose),
      (error) => error instanceof ResizeFailed,
    )
    this.#destinations.push(...choose(prepared))
    return prepared
  }

  /**
   * Takes the shards that need no handover, and among those the least used. If NATS creates no stream, those that have one come first.
   *
   * @param leaders of each shard that can take a copy.
   */
  #destinationsFor(
    plan: Placement,
    leaders: ReadonlyMap<number, string | undefined>,
  ): NodeDestination[] {
    const { usedShards, createdShards = [] } = plan
    const free = [...leaders.keys()]
    const exists = (shard: number): number => Number(createdShards.includes(shard))
    const load = (shard: number): number => usedShards.filter((one) => one === shard).length
    return sourcesOf(this.#members).map(({ member, source }, i) => {
      const moves = (shard: number): number =>
        Number((leaders.get(shard) ?? member.id) !== member.id)
      const leads = (shard: number): number => Number(leaders.get(shard) === member.id)
      free.sort(
        (a, b) =>
          exists(b) - exists(a) || moves(a) - moves(b) || load(a) - load(b) || leads(b) - leads(a),
      )
      return { node: member.id, source, shard: free.shift()!, idPrefix: this.#idPrefix(plan, i) }
    })
  }

  #idPrefix({ spareNodeId }: Placement, index: number): number {
    return partitionIdPrefix(spareNodeId, this.#before.partitionCount + index)
  }

  #destinationOf({ member, source }: Source): Destination {
    const found = this.#destinations.find((one) => one.node === member.id && one.source === source)
    // The node has got its first message since the start.
    if (found === undefined) throw new PlanOutdated()
    return found
  }

  #ask(member: Member, step: StepRequest['step'], settings?: Settings): Promise<Member> {
    const destinations = this.#destinations.filter(({ node }) => node === member.id)
    const request = { topic: this.#topic, id: this.#id, step, destinations, settings }
    return ask(this.#context, member, request)
  }

  /** One lost request must not undo a long copy, while a pause must end soon. */
  async #askAll(step: Step, settings?: Settings): Promise<Member[]> {
    for (let left = step === 'copy' || step === 'catch up' ? MAX_FAILED_ROUNDS : 0; ; left--) {
      try {
        return await Promise.all(this.#members.map((one) => this.#ask(one, step, settings)))
      } catch (error) {
        if (left === 0) throw error
      }
    }
  }

  /** Resolves once every node has completed a step. */
  async #reach(step: Step, settings?: Settings): Promise<void> {
    const { peers, signal } = this.#context
    do {
      signal.throwIfAborted()
      this.#members = await this.#askAll(step, settings)
      for (const { address, report } of this.#members) {
        if (report.failure !== undefined) throw new Error(`${address}: ${report.failure}`)
        if (report.conversion !== this.#id) throw new Error(`${address} has given up`)
      }
      for (const source of sourcesOf(this.#members)) this.#destinationOf(source)
      // A node that has started meanwhile must pause too.
      if (peers.others.some(({ id }) => !this.#members.some((one) => one.id === id)))
        throw new PlanOutdated()
    } while (!this.#members.every(({ report }) => report.isReady))
  }

  /**
   * A key's new messages must follow its unfinished ones. So if logs keep an ordered backlog, only one
   * partition takes publishes. Messages that run later need their keys to stay too. A request that is
   * not strict gets its count in any case. Unless the nodes share keys, only that partition may keep one.
   */
  async #plan(placed: Placement): Promise<Partitioning> {
    const values = { ...this.#currentValues() }
    const { isStrict } = this.#request
    const isShared = sharesKeys(this.#context)
    const agreed = agreedTopic(this.#context, this.#members, values, isStrict)
    if (isOrdered(agreed, values) && !(isShared && values['partitions'] === 1)) {
      const allowed = values['partitions'] === 1 ? 1 : 0
      const left = await this.#drain(allowed)
      if (isStrict && !isShared && hasOrderToKeep(this.#members)) checkBacklogs(left)
      const later = sourcesOf(this.#members).filter(
        ({ mayRunLater }) => mayRunLater && hasOrderToKeep(this.#members),
      )
      const fitsOne = isShared ? left.length > 0 : left.length === 1
      if (isStrict && (fitsOne || later.length > 0)) values['partitions'] = 1
      else if (left.length > allowed) this.#warnings.push(...left.map(orderWarning))
      else if (later.length > allowed) this.#warnings.push(...later.map(laterRunsWarning))
    }
    if (values['partitions'] !== this.#request.values['partitions'])
      this.#warnings.push(
        'the topic gets one partition, because more would break the order of its messages',
      )
    const local = agreedTopic(this.#context, this.#members, values, isStrict)
    for (const difference of agreementOf(this.#members, values).differences)
      this.#warnings.push(`${difference}. The partitions have one value for all: check it`)
    const spreads = this.#destinations.length === 1 && values['partitions'] !== 1
    return {
      ...placed,
      values,
      local: spreads ? withRatesForCluster(local) : local,
    }
  }

  /** The requested settings, without those that a later request has set during the copy. */
  #currentValues(): Settings {
    const { settings } = this.#context.catalog.get(this.#topic) ?? this.#before
    const fixed = fixedSettings(Number(this.#request.values['partitions']))
    const isCurrent = ([name]: [string, unknown]): boolean =>
      fixed.includes(name) || (settings[name]?.version ?? 0) <= this.#requestedAt
    return Object.fromEntries(Object.entries(this.#request.values).filter(isCurrent))
  }

  /** Waits until only `allowed` logs have a backlog, as long as that can help. Returns those that have one. */
  async #drain(allowed: number): Promise<Source[]> {
    const { clock, signal } = this.#context
    for (const endMs = clock.now() + this.#request.maxPauseMs; ;) {
      const left = sourcesOf(this.#members).filter(({ unsettled }) => unsettled !== undefined)
      const stuck = left.filter(({ isDraining }) => !isDraining).length
      if (left.length <= Math.max(allowed, stuck) || stuck > 1 || clock.now() >= endMs) return left
      await pause(clock, DRAIN_CHECK_MS, signal)
      await this.#reach('pause')
    }
  }

  /** The log of the topic's schedules is in a shard already, and becomes a partition where it is. */
  #partitions(placed: Placement): Pick<Commit, 'moved' | 'others'> {
    const { peers, shards } = this.#context
    const moved = inPartitionOrder(sourcesOf(this.#members), this.#before.layout !== undefined)
      .map((source) => this.#destinationOf(source))
      .map(({ shard, idPrefix }): Partition => ({ shard, idPrefix }))
    if (moved.length < this.#destinations.length) throw new PlanOutdated()
    if (this.#before.layout !== undefined) return { moved, others: [] }
    const log = this.#members.flatMap(({ report }) => report.occupied).find(isOfSchedules)
    const isUnknown =
      shards.servedTerms.some(isOfSchedules) && peers.leaderOf(SCHEDULES_SHARD)?.isServing !== true
    const scheduled = { shard: SCHEDULES_SHARD, idPrefix: this.#idPrefix(placed, moved.length) }
    if (log?.hasPending === true) return { moved: [...moved, scheduled], others: [] }
    return { moved, others: log !== undefined || isUnknown ? [scheduled] : [] }
  }

  async #commit(commit: Commit): Promise<void> {
    const { catalog, clock, logger } = this.#context
    const write = (): Promise<void> =>
      catalog.update(this.#topic, (entry) => {
        const outcome = outcomeOf(entry, this.#id)
        if (outcome === 'committed') return false
        if (outcome === 'cancelled') throw new ResizeFailed('a node has failed or given up')
        this.#checkLayout(entry)
        if (!beginChange(entry, clock.wallMs(), this.#request.requestId))
          beginChange(entry, clock.wallMs())
        commitConversion(entry, commit)
        return true
      })
    await retryForQuorum(this.#context, write, (error) =>
      [ResizeFailed, PlanOutdated, ChangeRefused].some((kind) => error instanceof kind),
    )
    logger.info(`topic ${this.#topic}: moved ${this.#destinations.length} logs into partitions`)
  }
}

const isOfSchedules = ({ shard }: { shard: number }): boolean => shard === SCHEDULES_SHARD
