import { TimeSlicer } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import { ShardUse } from '../catalog/shard-use.ts'
import type { StreamView } from '../../replication/stream/replica-streams.ts'
import { claimStream } from '../../replication/term/claim.ts'
import { refusalOfSeek } from '../catalog/seek.ts'
import {
  FOLLOW,
  NO_LOG,
  PREPARE,
  PREPARED,
  SYNC_REQUEST,
  TAKE,
  type Take,
  TOPIC_NAMES,
} from '../peers/messages.ts'
import { HomeShards } from '../home-shards.ts'
import type { Peers } from '../peers/peers.ts'
import type { ShardStatus, StandbyStatus } from '../peers/status.ts'
import type { Requests } from '../peers/requests.ts'
import { NotDelivered } from '../../replication/transport.ts'
import { ReadAhead } from './standby/read-ahead.ts'
import { type ShardAccess, ShardLeader } from './shard-leader.ts'
import { FormerFolders } from './stranded/former-folders.ts'
import { Moves, type MovesHost } from './moves.ts'
import { OpeningQueue, type Waiter } from './opening/opening-queue.ts'
import { ShardDisk } from './shard-disk.ts'
import { Standbys, type StandbyState } from './standby/standbys.ts'
import { Vacancies, type VacanciesHost, type Vacancy } from './failover/vacancies.ts'
import type { ShardContext } from './context.ts'
import { type ShardState, ShardTable } from './roles.ts'
import { observeInstance } from './stream-instances.ts'
import { BACKOFF_MS, CLOSED_POLLS, FORMER_COPIES_MS, RELEASE_GRACE_MS } from './times.ts'
import { historyAfter } from '../../replication/record/history.ts'
import { within } from '../deadline.ts'
import { StrandedCopies } from './stranded/stranded-copies.ts'

/**
 * The shards that this node leads. This class claims shards that have no leader, and hands this
 * node's shards over to other nodes.
 */
export class Shards implements VacanciesHost {
  readonly #table = new ShardTable()
  readonly led = this.#table.led
  readonly stranded: StrandedCopies
  /** Whether to hand all shards over and take on none, as in a drain. */
  standsDown: () => boolean = () => false
  /**
   * Whether the other nodes find this node slow. The effect is the same as that of {@link
   * standsDown}.
   */
  isSlow: () => boolean = () => false
  isOverdue: VacanciesHost['isOverdue'] = () => false
  /** Turns the messages that plain consumers have in flight from a shard's logs into leases. */
  leaseInFlight: MovesHost['leaseInFlight'] = () => undefined
  readonly #context: ShardContext
  readonly #peers: Peers
  readonly #homes: HomeShards
  readonly #vacancies: Vacancies
  readonly #standbys: Standbys
  readonly #readAhead: ReadAhead
  readonly #formerFolders: FormerFolders
  readonly #moves: Moves
  readonly #stopping = new AbortController()
  #stopped: Promise<void> | undefined
  /** The shards that {@link reserve} could not provide yet. */
  readonly #wanted = new Set<number>()
  #closedPolls = 0
  #claimsAfterMs = 0
  #isPolling = false
  /** The shards that had a stream at the last poll. */
  #listed: readonly number[] = []

  constructor(
    given: Omit<ShardContext, 'disk' | 'instanceOf' | 'openings'>,
    peers: Peers,
    requests: Requests,
  ) {
    const disk = new ShardDisk(given.broker, given.files)
    const instanceOf: ShardContext['instanceOf'] = (shard) => this.#table.of(shard).instance
    const openings = new OpeningQueue(given.clock)
    const context = { ...given, disk, openings, files: disk.files, table: this.#table, instanceOf }
    this.#context = context
    this.#peers = peers
    this.#homes = new HomeShards(given.catalog)
    this.#moves = new Moves(context, peers, requests, this)
    this.#vacancies = new Vacancies(context, peers, this)
    this.#standbys = new Standbys(context, peers, requests)
    this.#formerFolders = new FormerFolders(context, this.#stopping.signal)
    this.#readAhead = new ReadAhead(context, this.#formerFolders)
    this.stranded = new StrandedCopies(context, this.#stopping.signal)
    // On a full disk, delete standby copies before deleting any history or refusing a publish.
    const health = given.broker.logContext.disk
    const makeRoom = health.onFull
    health.onFull = () => this.#readAhead.giveWay(0) || makeRoom()
    requests.handle('publish', async (shard, body) => this.#leading(shard).append(body))
    requests.handle('open', async (shard, body) => {
      const led = this.#leading(shard)
      const topics = json.parse(TOPIC_NAMES, body)
      for (const topic of topics) led.prioritize(topic, 'request')
      return json.toBytes(
        TOPIC_NAMES,
        topics.filter((topic) => led.serves(topic)),
      )
    })
    requests.handle('sync', async (shard, body) => {
      const { topic, version, proposed, settings, asksForLog } = json.parse(SYNC_REQUEST, body)
      await this.#leading(shard).sync(topic, version)
      if (asksForLog === true && !this.#leading(shard).find(topic)) return Buffer.from(NO_LOG)
      if (proposed?.kind !== 'seek') return undefined
      const part = this.#leading(shard).find(topic)
      const slicer = new TimeSlicer(context.clock)
      const refusal =
        part && (await slicer.run(refusalOfSeek(part, proposed, context.clock, settings)))
      return Buffer.from(refusal ?? '')
    })
    requests.handle('prepare', async (shard, body) => {
      this.#checkAvailable()
      const startMs = context.clock.now()
      await this.#readAhead.prepare(shard, json.parse(PREPARE, body))
      return json.toBytes(PREPARED, { readMs: context.clock.now() - startMs })
    })
    requests.handle('take', async (shard, body) => {
      this.#checkAvailable()
      const take = json.parse(TAKE, body)
      this.startClaim(shard, async () => ({ ...take, mandateEndMs: -Infinity }))
    })
    requests.handle('follow', async (shard, body) => {
      this.#checkAvailable()
      if (!this.mayClaim(shard)) throw new NotDelivered('it is taking the shard over')
      // A new standby reads a whole shard, and would slow down the restores that clients wait for.
      const isRestoring = this.led.values().some(({ state }) => state === 'restoring')
      if (isRestoring && this.#table.of(shard).copy === undefined)
        throw new NotDelivered('it is restoring another shard')
      return Buffer.from(this.#readAhead.follow(shard, json.parse(FOLLOW, body)) ?? '')
    })
    requests.handle('give', async (shard, id) =>
      this.#moves.give(this.#leading(shard), id.toString()),
    )
    requests.handle('release', async (shard) => {
      const led = this.#leading(shard)
      await led.finishHandlers(context.clock.now() + RELEASE_GRACE_MS, 'of plain consumers')
      context.logger.info(`releasing shard ${shard} for a restore`)
      await led.release()
    })
  }

  /**
   * Moves a topic's partitions ahead of those that nobody is waiting for, in the order of opening.
   */
  prioritize(topic: string, waiter: Waiter): void {
    for (const led of this.led.values()) led.prioritize(topic, waiter)
  }

  /** The shard for a topic that is about to get a single partition. */
  homeFor(topic: TopicName): number {
    return this.#homes.choose(topic, this.#peers.all.length)
  }

  #leading(shard: number): ShardLeader {
    const led = this.led.get(shard)
    if (led === undefined) throw new NotDelivered('its leader is changing')
    return led
  }

  #checkAvailable(): void {
    if (!this.isAvailable) throw new NotDelivered('the node takes on no shards')
  }

  get isLeaving(): boolean {
    return this.#isAskedToLeave || this.isSlow()
  }

  /** Whether this node takes on no shards because of a fault. */
  get isFailing(): boolean {
    return !this.isAvailable && !this.#isAskedToLeave
  }

  get #isAskedToLeave(): boolean {
    const { isDraining } = this.#context.broker
    return this.#stopping.signal.aborted || isDraining || this.standsDown()
  }

  get isAvailable(): boolean {
    return !this.isLeaving && this.#mayClaim && this.#context.broker.failure() === undefined
  }

  /** Whether this node drains, and no other can lead. It must then deliver what the shards hold. */
  get #drainsLast(): boolean {
    if (!this.#context.broker.isDraining || this.#stopping.signal.aborted) return false
    return !this.isSlow() && !this.#peers.others.some(({ isAvailable }) => isAvailable)
  }

  /**
   * Whether this node may claim shards at all. With a full disk it still may, but only shards that
   * would otherwise have no leader.
   */
  get #mayClaim(): boolean {
    const { disk, clock } = this.#context
    if (this.isLeaving && !this.#drainsLast) return false
    if (disk.isBroken || this.#closedPolls >= CLOSED_POLLS) return false
    return clock.now() >= this.#claimsAfterMs
  }

  /** Why a shard has no leader, if this node has failed to restore that shard. */
  get failure(): string | undefined {
    return this.#table.all.find(({ failure }) => failure !== undefined)?.failure
  }

  get isMoving(): boolean {
    return this.#moves.isMoving
  }

  /** The shards that this node follows. Undefined without `--replicate-standby`. */
  get standbys(): StandbyStatus[] | undefined {
    return this.#context.isStandby ? this.#readAhead.standbys : undefined
  }

  /** The standby of a shard that this node leads. */
  standbyOf(led: ShardLeader): StandbyState | undefined {
    return this.#standbys.stateOf(led)
  }

  /** The size of each led shard of which no other node has a copy. */
  get unfollowedBytes(): number[] {
    const copies = this.#peers.others.flatMap(({ standbys }) => standbys ?? [])
    return [...this.led.values()]
      .filter((led) => !copies.some(({ shard, hasCaughtUp }) => shard === led.shard && hasCaughtUp))
      .map(({ streamBytes }) => streamBytes)
  }

  /** Deletes the copies that this node keeps as a standby, if that frees this much disk space. */
  dropStandbys(wantedBytes: number): void {
    this.#readAhead.giveWay(wantedBytes)
  }

  get runningHandlers(): number {
    return this.#moves.runningHandlers
  }

  /** Until when a shutdown lets handlers run. */
  get graceEndMs(): number {
    return this.#moves.graceEndMs
  }

  get lateHandoverEndMs(): number {
    return this.#moves.lateHandoverEndMs
  }

  get status(): ShardStatus[] {
    return this.#table.all
      .filter(({ claimsOrLeads }) => claimsOrLeads)
      .map(({ shard, leader }) => ({
        shard,
        term: leader?.term ?? 0,
        isServing: leader?.isOpen === true,
        isOpening: leader?.isOpening === true ? true : undefined,
        isStalled: leader?.stall === undefined ? undefined : true,
      }))
  }

  /**
   * Deletes the local copies that an earlier process has left, because the node may need their
   * space in order to start.
   *
   * @throws what NATS reports.
   */
  async removeFormerFolders(): Promise<void> {
    const former = this.#formerFolders.names
    if (former.length === 0) return
    const { clock, replicaStreams } = this.#context
    const views = await replicaStreams.list()
    await within(clock, FORMER_COPIES_MS, this.#formerFolders.check(former, views))
  }

  // ---- Claiming -------------------------------------------------------------------------------------------------

  /**
   * Runs once a second, and when a topic gets a partition in a shard without a leader.
   *
   * @param used the shards that have partitions.
   */
  async poll(used: readonly number[]): Promise<void> {
    const closedBecause = this.#context.broker.replicator?.closedBecause
    this.#closedPolls = closedBecause === undefined ? 0 : this.#closedPolls + 1
    for (const led of this.led.values()) {
      if (this.#closedPolls >= CLOSED_POLLS) led.end(`the topics are closed - ${closedBecause}`)
      else led.updateAll()
      led.checkRestore()
      led.checkShares()
    }
    if (this.isAvailable) this.#readAhead.dropAbandoned(this.#peers)
    else this.#readAhead.retireAll()
    this.#readAhead.keepReserve()
    this.#formerFolders.retry()
    for (const state of this.#table.all) {
      if (state.failure !== undefined && this.#isServed(state.shard)) state.failure = undefined
    }
    this.#moves.balance()
    this.#standbys.poll()
    this.#vacancies.poll()
    if (this.#isPolling) {
      this.#vacancies.listingIsLate(used)
      return
    }
    this.#isPolling = true
    try {
      const former = this.#formerFolders.names
      const stalled = [...this.led.values()]
        .filter(({ stall }) => stall !== undefined)
        .map((led) => [led, led.lastRecord] as const)
      const sentMs = this.#context.clock.now()
      const views = await this.#context.replicaStreams.list()
      void this.#formerFolders.check(former, views)
      this.#listed = views.map(({ streamName }) => Number(streamName))
      this.#observeInstances(views)
      for (const view of views) this.#checkStream(view)
      for (const [led, record] of stalled) this.#checkEnd(led, record, views)
      this.#vacancies.listed(used, views, sentMs)
    } catch {
      // The next poll tries again.
    } finally {
      this.#isPolling = false
    }
  }

  /**
   * Ends a term whose stream was deleted and created again, since the new stream has other records
   * under the same numbers.
   */
  #checkStream(view: StreamView): void {
    const led = this.led.get(Number(view.streamName))
    if (view.hasLeader && led !== undefined && led.localCopy.key !== view.key) {
      led.end('its stream was replaced')
    }
  }

  /**
   * Ends a stalled term whose stream was rolled back, since the leader can never append to that
   * stream again. If the view merely lags, this costs only a failover.
   */
  #checkEnd(led: ShardLeader, stalledAt: number, views: readonly StreamView[]): void {
    const view = views.find(({ streamName }) => streamName === String(led.shard))
    if (view?.hasLeader === true && led.lastRecord === stalledAt && view.last < stalledAt) {
      led.end('its stream lacks acknowledged records')
    }
  }

  /**
   * Every shard that may have messages, with the term in which this node serves the shard, or 0 if
   * it does not.
   */
  get servedTerms(): { shard: number; term: number }[] {
    const all = new Set([...ShardUse.of(this.#context.catalog.entries).shards, ...this.#listed])
    return Array.from(all, (shard) => {
      const led = this.led.get(shard)
      return { shard, term: led?.isServing === true && led.stall === undefined ? led.term : 0 }
    })
  }

  /** The shards with partitions that no node has opened, so that nobody counts their messages. */
  get unserved(): number[] {
    return ShardUse.of(this.#context.catalog.entries).shards.filter((shard) => {
      const led = this.led.get(shard)
      if (led !== undefined) return !led.isOpen
      const leader = this.#peers.leaderOf(shard)
      return leader?.isServing !== true || leader.node.id === this.#peers.self.id
    })
  }

  /**
   * Keeps a shard on this node, so that logs can be copied into the shard. Undefined unless this
   * node serves the shard and is not handing it over.
   */
  reserve(shard: number): ShardAccess | undefined {
    const { leader, move } = this.#table.of(shard)
    if (leader?.isServing !== true || move !== undefined) {
      this.#wanted.add(shard)
      return undefined
    }
    this.#wanted.delete(shard)
    return leader.reserve()
  }

  wants(shard: number): boolean {
    return this.#wanted.has(shard)
  }

  mayClaim(shard: number): boolean {
    return this.#mayClaim && !this.#table.of(shard).claimsOrLeads
  }

  onLeaderless(shard: number, view: StreamView): void {
    // Note the stream's instance now, because a claim may follow before the next listing.
    this.#observeInstances([view])
    this.#readAhead.readRest(shard, view)
  }

  onLeaderGone(shard: number, end: Take & { writer: string }, isSuccessor: boolean): void {
    this.#readAhead.expectClaim(shard, end, isSuccessor && this.isAvailable)
  }

  #observeInstances(views: readonly StreamView[]): void {
    for (const view of views) {
      const state = this.#table.of(Number(view.streamName))
      state.instance = observeInstance(state.instance, view, this.#isServed(state.shard))
    }
  }

  #isServed(shard: number): boolean {
    return this.#peers.leaderOf(shard)?.isServing === true
  }

  /** Must be called when another node has announced itself. */
  statusChanged(): void {
    this.#vacancies.statusChanged()
    // Hand over now rather than at the next poll. A process that is blocked between polls finds
    // every announcement expired at each poll, and so would never see a successor.
    if (this.isSlow()) this.#moves.balance()
  }

  startClaim(shard: number, find: () => Promise<Vacancy>, withdrawn?: AbortSignal): void {
    const state = this.#table.of(shard)
    if (state.claimsOrLeads) return
    state.beginClaim()
    void this.#claim(state, find, withdrawn)
      .catch((error: unknown) => {
        if (this.#stopping.signal.aborted) return
        this.#context.logger.warn(`cannot claim shard ${shard} yet - ${(error as Error).message}`, {
          about: 'cluster',
        })
      })
      .finally(() => {
        if (state.role === 'candidate') state.failClaim()
      })
  }

  async #claim(
    state: ShardState,
    find: () => Promise<Vacancy>,
    withdrawn?: AbortSignal,
  ): Promise<void> {
    const context = this.#context
    const { shard } = state
    const vacancy = await find()
    const { last, term, mandateEndMs } = vacancy
    // A claim waits for NATS no longer than a leader does. A node with a faulty link may never get
    // the response, and for as long as that node announces its claim, the other nodes delay their
    // own claims.
    const endMs = context.clock.now() + context.quorumTimeoutMs
    const ended = {
      get aborted(): boolean {
        return withdrawn?.aborted === true || context.clock.now() >= endMs
      },
    }
    const request = { streamName: String(shard), last, term: term + 1, withdrawn: ended }
    const history = historyAfter(vacancy)
    const ownerRecord = { ...context.ownerRecord(), history }
    const claim = await claimStream(context, request, ownerRecord, this.#stopping.signal)
    // The claim has failed, because the leader is alive or another node was faster.
    if (claim === undefined) return
    const localCopy = this.#readAhead.take(shard, vacancy)
    const led = new ShardLeader(context, localCopy, claim, history, mandateEndMs)
    state.beginTerm(led)
    led.onChange = () => {
      if (led.state === 'ended' && state.leader === led) {
        state.endTerm()
        this.#formerFolders.add(led.localCopy.folder, led.position)
      }
      this.#peers.announce()
    }
    this.#peers.announce()
    void this.#restore(led)
  }

  async #restore(led: ShardLeader): Promise<void> {
    const failure = await led.restore()
    if (failure === undefined) return
    this.#table.of(led.shard).failure = failure
    this.#claimsAfterMs = this.#context.clock.now() + BACKOFF_MS
  }

  // ---- Handing over ---------------------------------------------------------------------------------------------

  /**
   * Begins to hand all shards over, and takes on no more.
   *
   * @param graceEndMs until when handlers may run.
   */
  beginStop(graceEndMs: number): void {
    if (this.#stopped !== undefined) return
    this.#stopping.abort(new Error('nsqd is shutting down'))
    this.#peers.announce()
    this.#readAhead.dropAll()
    this.#vacancies.stop()
    this.#stopped = this.#moves.stop(graceEndMs)
  }

  /** Resolves once all shards are handed over. Without {@link beginStop}, handlers get no time. */
  async stop(): Promise<void> {
    this.beginStop(this.#context.clock.now())
    await this.#stopped
  }
}
