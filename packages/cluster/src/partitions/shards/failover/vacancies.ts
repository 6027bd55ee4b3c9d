import { PROBE_MS, STALE_MS, STANDBY_AWAY_MS, STEADY_MS } from '../../../detection/times.ts'
import type { StreamView } from '../../../replication/stream/replica-streams.ts'
import { FORMAT } from '../../../replication/record/owner-record.ts'
import { lastOwnerOf } from '../../../replication/term/owners.ts'
import { readReplicaEnd } from '../../../replication/term/replica-end.ts'
import type { Take } from '../../peers/messages.ts'
import type { Leader, Peers } from '../../peers/peers.ts'
import type { Former, RoleContext, Watched } from '../roles.ts'
import { standbyOf, successors } from '../placement.ts'
import { StreamWatch } from './stream-watch.ts'
import { isClaimDue, isFirstClaimDue, type Precedence } from './claim-decision.ts'

/** A shard that can be claimed: where its stream ends, and when the new leader may deliver. */
export interface Vacancy extends Take {
  /** Until this time the former leader may still deliver. */
  readonly mandateEndMs: number
}

export interface VacanciesHost {
  readonly isAvailable: boolean
  /** Whether the node with this id is slow, and has had time to hand its shards over. */
  isOverdue(id: string): boolean
  /** Whether this node is waiting to lead the shard, in order to copy a log into it. */
  wants(shard: number): boolean
  /** Whether this node could claim the shard now. */
  mayClaim(shard: number): boolean
  startClaim(shard: number, find: () => Promise<Vacancy>, withdrawn?: AbortSignal): void
  /** Called with each view of a shard that has no leader. */
  onLeaderless(shard: number, view: StreamView): void
  /**
   * Called with each view of a leaderless shard whose last leader's process has left NATS, until a
   * claim is due.
   */
  onLeaderGone(shard: number, end: Take & { writer: string }, isSuccessor: boolean): void
}

/**
 * Watches the shards' streams, and gathers the facts from which `claim-decision.ts` decides whether
 * this node claims a shard.
 */
export class Vacancies {
  readonly #context: RoleContext
  readonly #peers: Peers
  readonly #host: VacanciesHost
  #cancelProbe: (() => void) | undefined

  constructor(context: RoleContext, peers: Peers, host: VacanciesHost) {
    this.#context = context
    this.#peers = peers
    this.#host = host
  }

  /**
   * Takes a listing of all streams.
   *
   * @param used the shards that must exist.
   */
  listed(used: readonly number[], views: readonly StreamView[], sentMs: number): void {
    const shards = new Set([...used, ...views.map(({ streamName }) => Number(streamName))])
    const { table } = this.#context
    for (const state of table.all) if (!shards.has(state.shard)) state.watched = undefined
    for (const shard of shards) table.of(shard).watched ??= { watch: new StreamWatch() }
    for (const shard of shards) {
      const view = views.find(({ streamName }) => streamName === String(shard))
      this.#observe(shard, view, sentMs)
    }
  }

  /**
   * Called while a listing is overdue. Asks separately for the streams of the new shards that this
   * node should claim. A listing waits 4 s if any stream is electing its first NATS leader, which
   * is most likely just when shards are new.
   */
  listingIsLate(used: readonly number[]): void {
    for (const shard of used) this.#context.table.of(shard).watched ??= { watch: new StreamWatch() }
    for (const [shard, { watch }] of this.#watched) {
      const isNew = (watch.view?.last ?? 0) === 0 && !this.#isAnnounced(shard)
      if (isNew && this.#host.mayClaim(shard) && this.#isSuccessor(shard)) this.#describe(shard)
    }
  }

  /** Runs once a second. */
  poll(): void {
    for (const [shard, watched] of this.#watched) {
      this.#noteAnnouncements(shard, watched)
      if (this.#isUnreadable(shard, watched)) void this.#readReplicas(shard, watched)
      else watched.replicas = undefined
      if (this.#needsView(shard, watched.watch)) this.#describe(shard)
    }
    if (this.#cancelProbe === undefined) this.#probe()
  }

  /**
   * Withdraws the pending claim of a shard whose leader is heard again. Call this whenever a node
   * has announced itself. After an outage of NATS, announcements arrive before a claim can be
   * stored, so this avoids a needless failover.
   */
  statusChanged(): void {
    for (const { shard, watched } of this.#context.table.all) {
      if (watched?.withdrawal === undefined || this.#peers.leaderOf(shard) === undefined) continue
      if (this.#overdueLeader(shard) !== undefined) continue
      watched.withdrawal.abort()
      watched.withdrawal = undefined
    }
  }

  stop(): void {
    this.#cancelProbe?.()
  }

  get #watched(): (readonly [shard: number, watched: Watched])[] {
    return this.#context.table.all.flatMap(({ shard, watched }) =>
      watched === undefined ? [] : [[shard, watched] as const],
    )
  }

  #noteAnnouncements(shard: number, watched: Watched): void {
    const peers = this.#peers
    const leader = peers.leaderOf(shard)
    if (leader !== undefined) {
      // Count this node's own stall as a sign of life. If this node then abandons the shard, its
      // wait before a claim starts at the same time as the other nodes' waits.
      const isOwnStall = leader.isStalled === true && leader.node.id === peers.self.id
      watched.watch.noteLife(isOwnStall ? this.#context.clock.now() : peers.heardMs(leader.node.id))
      watched.leader = leader
    }
    const standby = standbyOf(shard, peers.others)
    if (standby !== undefined) watched.standby = { id: standby.id, atMs: peers.heardMs(standby.id) }
    else if (watched.standby && peers.find(watched.standby.id)) watched.standby = undefined
  }

  /**
   * Asks for the streams of vacant shards one by one, because a listing waits for the NATS
   * elections of all streams.
   */
  #probe(): void {
    const { clock } = this.#context
    const due = this.#watched.filter(
      ([shard, { watch }]) => this.#isClaimable(shard, watch) && !this.#isAnnounced(shard),
    )
    this.#cancelProbe = due.length === 0 ? undefined : clock.after(PROBE_MS, () => this.#probe())
    for (const [shard] of due) this.#describe(shard)
  }

  #isClaimable(shard: number, watch: StreamWatch): boolean {
    return !watch.isUnused && this.#host.mayClaim(shard)
  }

  /**
   * Whether to ask for a shard's stream separately, because the listings are late and the shard's
   * leader may be failing. Other shards can wait: if a congested route delays the listings, further
   * requests would delay NATS's own heartbeats and votes too.
   */
  #needsView(shard: number, watch: StreamWatch): boolean {
    const staleMs = this.#context.clock.now() - STALE_MS
    if (watch.sentMs >= staleMs || !this.#isClaimable(shard, watch)) return false
    const leader = this.#peers.leaderOf(shard)
    if (leader?.isServing !== true || leader.isStalled === true) return this.#isAnnounced(shard)
    return this.#peers.heardMs(leader.node.id) < staleMs
  }

  #describe(shard: number): void {
    const { clock, replicaStreams } = this.#context
    const sentMs = clock.now()
    // Ignore a failure. The watch notices missing responses, and the next listing shows a deleted
    // stream.
    void replicaStreams.describe(String(shard)).then(
      (view) => this.#observe(shard, view, sentMs),
      () => undefined,
    )
  }

  /**
   * Whether another node leads the shard, or is claiming the shard. An overdue leader does not
   * count.
   */
  #isAnnounced(shard: number, nodes = this.#peers.others): boolean {
    const overdue = this.#overdueLeader(shard)?.node.id
    return nodes.some(
      ({ id, shards }) => id !== overdue && shards.some((one) => one.shard === shard),
    )
  }

  /**
   * The shard's last leader, if that node is slow, no longer serves the shard, and has had time to
   * hand the shard over.
   */
  #overdueLeader(shard: number): Leader | undefined {
    const current = this.#peers.leaderOf(shard)
    if (current?.isServing === true && current.isStalled !== true) return undefined
    const last = current ?? this.#context.table.of(shard).watched?.leader
    return last !== undefined && this.#host.isOverdue(last.node.id) ? last : undefined
  }

  #observe(shard: number, view: StreamView | undefined, sentMs: number): void {
    const { watched } = this.#context.table.of(shard)
    if (watched?.watch.observe(view, sentMs, this.#context.clock.now()) !== true) return
    const { watch } = watched
    this.#noteAnnouncements(shard, watched)
    if (watch.polls === 0 || !this.#host.mayClaim(shard)) return
    if (view === undefined || watch.isUnused) {
      this.#considerUnused(shard, watch)
      return
    }
    if (this.#isAnnounced(shard) && watch.steadyMs < STEADY_MS.announced) return
    this.#host.onLeaderless(shard, view)
    this.#consider(shard, watched)
    void this.#examine(shard, watched, view)
  }

  #considerUnused(shard: number, { view, polls }: StreamWatch): void {
    const { replicaStreams, broker } = this.#context
    const wanted = this.#host.wants(shard) && { isSuccessor: true }
    if (!isFirstClaimDue({ ...this.#precedence(shard), ...wanted }, polls)) return
    this.#host.startClaim(shard, async () => {
      const key = view?.key ?? Math.floor(broker.random() * 2 ** 48).toString(16)
      if (view === undefined) await replicaStreams.create(String(shard), broker.nodeId, key)
      return { key, last: 0, term: 0, mandateEndMs: -Infinity }
    })
  }

  /** Finds out who wrote the last record, and whether that process is still connected. */
  async #examine(shard: number, watched: Watched, view: StreamView): Promise<void> {
    if (watched.examiningSinceMs !== undefined) return
    const { replicaStreams, logger, clock } = this.#context
    watched.examiningSinceMs = clock.now()
    try {
      const former = formerOf(watched) ?? (await this.#readFormer(view))
      watched.former = former
      watched.lastProblem = undefined
      this.#consider(shard, watched)
      const { process } = former.ownerRecord
      if (process !== undefined)
        former.isConnected = await replicaStreams.presence.mayBeConnected(process)
      this.#consider(shard, watched)
    } catch (error) {
      const { message } = error as Error
      if (message !== watched.lastProblem && this.#host.mayClaim(shard)) {
        logger.warn(`cannot claim shard ${shard} yet - ${message}`, { about: 'cluster' })
      }
      watched.lastProblem = message
    } finally {
      watched.examiningSinceMs = undefined
    }
  }

  async #readFormer(view: StreamView): Promise<Former> {
    const owner = await lastOwnerOf(this.#context.replicaStreams, view.streamName)
    if (owner === 'none') throw new Error('its stream has no leader record')
    if (owner === 'damaged') throw new Error('its latest leader record is damaged')
    if (owner.ownerRecord.format > FORMAT) throw new Error('it needs a newer tsq')
    return { ...owner, view, isConnected: true }
  }

  /**
   * Whether the shard seems vacant, but the NATS leader of its stream does not answer the reads
   * that precede a claim.
   */
  #isUnreadable(shard: number, { watch, examiningSinceMs = Infinity }: Watched): boolean {
    if (watch.view === undefined || this.#isAnnounced(shard) || !this.#host.mayClaim(shard)) {
      return false
    }
    const silentMs = this.#context.clock.now() - Math.min(watch.sentMs, examiningSinceMs)
    return watch.polls === 0 || silentMs > STALE_MS
  }

  /**
   * Reads the end of a stream from its NATS replicas, and claims the shard if a claim is due. The
   * claim is the write that makes NATS replace a stream leader with a hung disk, and is repeated
   * until the stream has a new NATS leader.
   */
  async #readReplicas(shard: number, watched: Watched): Promise<void> {
    const { replicaStreams, clock } = this.#context
    const replicas = (watched.replicas ??= { watch: watched.watch.fork() })
    if (replicas.isReading === true) return
    const { watch } = replicas
    const sentMs = clock.now()
    replicas.isReading = true
    const end = await readReplicaEnd(replicaStreams, String(shard))
    replicas.isReading = false
    if (end === undefined || end.last < watch.view!.last || watched.replicas !== replicas) return
    const view = { ...watch.view!, last: end.last }
    watch.observe(view, sentMs, clock.now())
    if (end.owner.ownerRecord.format > FORMAT || !this.#isUnreadable(shard, watched)) return
    this.#claimIfDue(shard, watch, { ...end.owner, view, isConnected: true })
  }

  #consider(shard: number, watched: Watched): void {
    this.#claimIfDue(shard, watched.watch, formerOf(watched))
  }

  #claimIfDue(shard: number, watch: StreamWatch, former: Former | undefined): void {
    if (former === undefined || watch.polls === 0 || !this.#host.mayClaim(shard)) return
    const { key, last } = former.view
    const isReleased = former.ownerRecord.waitMs !== undefined && former.number === last
    const precedence = this.#precedence(shard)
    const isDue = isClaimDue({
      ...precedence,
      isReleased,
      isOverdue: this.#overdueLeader(shard)?.term === former.term,
      isAbandoned: this.#isAbandoned(shard, former),
      isConnected: former.isConnected,
      silentMs: watch.silentMs,
      steadyMs: watch.steadyMs,
      reachableMs: watch.sentMs - this.#peers.returnedMs,
    })
    const { term, writer } = former
    if (!isDue) {
      // Read ahead only if the leader has left NATS. A leader that is still connected may be
      // waiting for a congested NATS, which more reads would delay further.
      if (!former.isConnected && !precedence.isAnnounced)
        this.#host.onLeaderGone(shard, { key, last, term, writer }, precedence.isSuccessor)
      return
    }
    const mandateEndMs = isReleased ? -Infinity : watch.mandateEndMs
    const { history } = former.ownerRecord
    const vacancy = { key, last, term, writer, history, mandateEndMs }
    const { watched } = this.#context.table.of(shard)
    const isWithdrawable = watched !== undefined && !this.#isAnnounced(shard)
    const withdrawal = isWithdrawable ? (watched.withdrawal ??= new AbortController()) : undefined
    this.#host.startClaim(shard, async () => vacancy, withdrawal?.signal)
  }

  #isAbandoned(shard: number, { term }: Former): boolean {
    const leader = this.#context.table.of(shard).watched?.leader
    if (leader?.isStalled !== true || leader.term !== term) return false
    const node = this.#peers.all.find(({ id }) => id === leader.node.id)
    return node !== undefined && !node.shards.some((one) => one.shard === shard)
  }

  #isSuccessor(shard: number): boolean {
    const { all, self } = this.#peers
    const { standby, leader } = this.#context.table.of(shard).watched ?? {}
    const isStandbyDue = this.#context.clock.now() - (standby?.atMs ?? -Infinity) < STANDBY_AWAY_MS
    if (isStandbyDue && standbyOf(shard, all) === undefined) return false
    const vacant = this.#watched
      .map(([one]) => one)
      .filter((one) => one === shard || !this.#isAnnounced(one, all))
    // Leave out a leader that could not write to the stream. That node is now the idlest, but the
    // least likely to succeed.
    const stalled = leader?.isStalled === true ? leader.node.id : undefined
    const others = all.filter(({ id, isAvailable }) => isAvailable && id !== stalled)
    return successors(vacant, others.length > 0 ? others : all, all).get(shard) === self.id
  }

  #precedence(shard: number): Precedence {
    return {
      isAnnounced: this.#isAnnounced(shard),
      isSuccessor: this.#isSuccessor(shard),
      yieldsDisk: !this.#host.isAvailable && this.#peers.others.some((node) => node.isAvailable),
    }
  }
}

/** The last owner of the stream, if that was read for the stream's current end. */
function formerOf({ former, watch: { view } }: Watched): Former | undefined {
  return former?.view.key === view?.key && former?.view.last === view?.last ? former : undefined
}
