import * as json from '../../replication/json-codec.ts'
import type { StreamView } from '../../replication/stream/replica-streams.ts'
import { claimStream } from '../../replication/term/claim.ts'
import { FailureDetector, type Silence } from '../../replication/term/failure-detector.ts'
import { FORMAT } from '../../replication/term/owner-record.ts'
import { lastOwnerOf } from '../../replication/term/owners.ts'
import { PREPARE, SYNC_REQUEST, TAKE, type Take } from '../peers/messages.ts'
import type { Peers, ShardStatus } from '../peers/peers.ts'
import type { Requests } from '../peers/requests.ts'
import { NotDelivered } from '../../replication/transport.ts'
import { ReadAhead } from './handover.ts'
import { LEASE_MS, ShardLeader } from './shard-leader.ts'
import { FormerFolders } from './local-copy.ts'
import { Moves } from './moves.ts'
import { assign } from './placement.ts'
import { ShardDisk } from './shard-disk.ts'
import type { ShardContext } from './context.ts'

export const POLL_MS = 1_000
/** Polls without a new record before a shard is claimed. */
const POLLS = {
  unused: 1,
  released: 3,
  silent: 6,
  /** Its leader still announces itself, so it is probably waiting for a NATS election. */
  announced: 12,
  /** More for a node that leads more shards than another. */
  notAssigned: 3,
  /** More again for a new shard: the assigned node may still be creating other streams. */
  newNotAssigned: 3,
  /** More for a node whose disk is full, if another has room. */
  fullDisk: 3,
  /** A node whose own topics stay closed for this many polls has no subscribers, and so gives up its shards. */
  closed: 5,
}
/** After a shard could not be restored, the node claims none for this long. */
const BACKOFF_MS = 15_000
/** How long handlers may finish before a shard is released to `tsq restore`. */
export const RELEASE_GRACE_MS = 5_000

/** The shards that this node leads. It claims those without a leader and hands its own over. */
export class Shards {
  readonly led = new Map<number, ShardLeader>()
  /** Whether to hand all shards over and take on none, as in a drain. */
  standsDown: () => boolean = () => false
  readonly #context: ShardContext
  readonly #peers: Peers
  readonly #detector = new FailureDetector()
  readonly #readAhead: ReadAhead
  readonly #formerFolders: FormerFolders
  readonly #claims = new Map<number, Promise<void>>()
  readonly #moves: Moves
  readonly #stopping = new AbortController()
  #stopped: Promise<void> | undefined
  /** By shard, why this node could not restore it. */
  readonly #failures = new Map<number, string>()
  #closedPolls = 0
  #claimsAfterMs = 0
  #isPolling = false

  constructor(given: Omit<ShardContext, 'disk'>, peers: Peers, requests: Requests) {
    const disk = new ShardDisk(given.broker, given.files)
    const context = { ...given, disk, files: disk.files }
    this.#context = context
    this.#peers = peers
    this.#moves = new Moves(context, peers, requests, this)
    this.#readAhead = new ReadAhead(context)
    this.#formerFolders = new FormerFolders(context)
    requests.handle('publish', async (shard, body) => this.#leading(shard).append(body))
    requests.handle('sync', async (shard, body) => {
      const { topic, version } = json.parse(SYNC_REQUEST, body)
      await this.#leading(shard).sync(topic, version)
    })
    requests.handle('prepare', async (shard, body) => {
      this.#checkAvailable()
      await this.#readAhead.prepare(shard, json.parse(PREPARE, body))
    })
    requests.handle('take', async (shard, body) => {
      this.#checkAvailable()
      const take = json.parse(TAKE, body)
      this.#startClaim(shard, async () => take)
    })
    requests.handle('release', async (shard) => {
      const led = this.#leading(shard)
      await led.finishHandlers(context.clock.now() + RELEASE_GRACE_MS)
      context.logger.info(`releasing shard ${shard} for a restore`)
      await led.release()
    })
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
    return this.#stopping.signal.aborted || this.#context.broker.isDraining || this.standsDown()
  }

  get isAvailable(): boolean {
    return this.#mayClaim && this.#context.broker.failure() === undefined
  }

  /** With a full disk it takes only shards that would otherwise have no leader. */
  get #mayClaim(): boolean {
    const { disk, clock } = this.#context
    if (this.isLeaving || disk.isBroken || this.#closedPolls >= POLLS.closed) return false
    return clock.now() >= this.#claimsAfterMs
  }

  /** Why a shard has no leader, if this node has failed to restore it. */
  get failure(): string | undefined {
    return this.#failures.values().next().value
  }

  get isMoving(): boolean {
    return this.#moves.isMoving
  }

  get status(): ShardStatus[] {
    return [...new Set([...this.led.keys(), ...this.#claims.keys()])].map((shard) => {
      const led = this.led.get(shard)
      return { shard, term: led?.term ?? 0, isServing: led?.takesPublishes === true }
    })
  }

  /** Deletes the local copies of an earlier process, whose space the node may need in order to start. @throws what NATS reports. */
  async removeFormerFolders(): Promise<void> {
    const former = this.#formerFolders.names
    if (former.length > 0)
      this.#formerFolders.check(former, await this.#context.replicaStreams.list())
  }

  // ---- Claiming -------------------------------------------------------------------------------------------------

  /** Runs once a second, and when a topic is partitioned. @param used the shards that have partitions. */
  async poll(used: readonly number[]): Promise<void> {
    const closedBecause = this.#context.broker.replicator?.closedBecause
    this.#closedPolls = closedBecause === undefined ? 0 : this.#closedPolls + 1
    for (const led of this.led.values()) {
      if (this.#closedPolls >= POLLS.closed) led.end(`the topics are closed - ${closedBecause}`)
      else led.updateAll()
    }
    if (this.isAvailable) this.#readAhead.dropAbandoned()
    else this.#readAhead.dropAbandoned(0)
    for (const shard of this.#failures.keys()) {
      if (this.#peers.leaderOf(shard)?.isServing === true) this.#failures.delete(shard)
    }
    this.#moves.balance()
    if (this.#isPolling) return
    this.#isPolling = true
    try {
      const former = this.#formerFolders.names
      const views = await this.#context.replicaStreams.list()
      this.#formerFolders.check(former, views)
      const isServed = (shard: number): boolean => this.#peers.leaderOf(shard)?.isServing === true
      this.#context.instances.observe(views, isServed)
      this.#claimSilent(used, views)
    } catch {
      this.#detector.reset()
    } finally {
      this.#isPolling = false
    }
  }

  #claimSilent(used: readonly number[], views: readonly StreamView[]): void {
    const now = this.#context.clock.now()
    const shards = [...new Set([...used, ...views.map(({ streamName }) => Number(streamName))])]
    const nodes = this.#peers.all
    const isAnnounced = (shard: number): boolean =>
      nodes.some((node) => node.shards.some((one) => one.shard === shard))
    const assigned = assign(
      shards.filter((shard) => !isAnnounced(shard)),
      nodes,
    )
    for (const shard of shards) {
      const view = views.find(({ streamName }) => streamName === String(shard))
      const silence = this.#detector.observe(String(shard), view, now)
      this.#checkStream(shard, view)
      const isNew = (view?.last ?? 0) === 0
      let polls = silence.polls
      if (isAnnounced(shard)) polls -= POLLS.announced - POLLS.silent
      else if (assigned.get(shard) !== this.#peers.self.id) {
        polls -= POLLS.notAssigned + (isNew ? POLLS.newNotAssigned : 0)
      }
      if (!this.isAvailable && nodes.some((node) => node.isAvailable)) polls -= POLLS.fullDisk
      if (polls < (isNew ? POLLS.unused : POLLS.released)) continue
      if (this.#mayClaim) this.#startClaim(shard, () => this.#vacancy(shard, view, polls, silence))
    }
  }

  /** A stream that was deleted and created again has other records under the same numbers. */
  #checkStream(shard: number, view: StreamView | undefined): void {
    const led = this.led.get(shard)
    if (view?.hasLeader === true && led !== undefined && led.localCopy.key !== view.key) {
      led.end('its stream was replaced')
    }
  }

  /** Where to claim the shard; undefined if it is too early. */
  async #vacancy(
    shard: number,
    view: StreamView | undefined,
    polls: number,
    silence: Silence,
  ): Promise<Take | undefined> {
    const { replicaStreams, broker } = this.#context
    if (view === undefined) {
      const key = Math.floor(broker.random() * 2 ** 48).toString(16)
      await replicaStreams.create(String(shard), broker.nodeId, key)
      return { key, last: 0, term: 0 }
    }
    const owner = await lastOwnerOf(replicaStreams, view.streamName)
    if (owner === undefined && view.last === 0) return { key: view.key, last: 0, term: 0 }
    if (owner === undefined) throw new Error('its stream has no leader record')
    if (owner.ownerRecord.format > FORMAT) throw new Error('it needs a newer tsq')
    const isReleased = owner.ownerRecord.waitMs !== undefined && owner.number === view.last
    const hasExpired = polls >= POLLS.silent && silence.ms > LEASE_MS
    return isReleased || hasExpired
      ? { key: view.key, last: view.last, term: owner.term }
      : undefined
  }

  #startClaim(shard: number, find: () => Promise<Take | undefined>): void {
    if (this.led.has(shard) || this.#claims.has(shard)) return
    const claiming = this.#claim(shard, find)
      .catch((error: unknown) => {
        if (this.#stopping.signal.aborted) return
        this.#context.logger.warn(`cannot claim shard ${shard} yet - ${(error as Error).message}`)
      })
      .finally(() => this.#claims.delete(shard))
    this.#claims.set(shard, claiming)
  }

  async #claim(shard: number, find: () => Promise<Take | undefined>): Promise<void> {
    const context = this.#context
    const take = await find()
    if (take === undefined) return
    const { last, term, key } = take
    const request = { streamName: String(shard), last, term: term + 1 }
    const claim = await claimStream(context, request, context.ownerRecord(), this.#stopping.signal)
    // Its leader is alive, or another node was faster.
    if (claim === undefined) return
    const led = new ShardLeader(context, this.#readAhead.take(shard, key), claim)
    this.led.set(shard, led)
    led.onChange = () => {
      if (led.state === 'ended') {
        this.led.delete(shard)
        this.#formerFolders.add(led.localCopy, led.lastRecord)
      }
      this.#peers.announce()
    }
    this.#peers.announce()
    void this.#restore(led)
  }

  async #restore(led: ShardLeader): Promise<void> {
    const failure = await led.restore()
    if (failure === undefined) return
    this.#failures.set(led.shard, failure)
    this.#claimsAfterMs = this.#context.clock.now() + BACKOFF_MS
  }

  // ---- Handing over ---------------------------------------------------------------------------------------------

  /** Begins to hand all shards over, and takes on no more. @param graceEndMs until when handlers may run. */
  beginStop(graceEndMs: number): void {
    if (this.#stopped !== undefined) return
    this.#stopping.abort(new Error('nsqd is shutting down'))
    this.#peers.announce()
    this.#readAhead.dropAbandoned(0)
    this.#stopped = this.#moves.stop(graceEndMs)
  }

  /** Resolves once all shards are handed over. Without {@link beginStop}, handlers get no time. */
  async stop(): Promise<void> {
    this.beginStop(this.#context.clock.now())
    await this.#stopped
  }
}
