import path from 'node:path'

import { NotDelivered } from '../../../replication/transport.ts'
import type { StreamView } from '../../../replication/stream/replica-streams.ts'
import { within } from '../../deadline.ts'
import type { Follow, Prepare, Take } from '../../peers/messages.ts'
import type { Peers } from '../../peers/peers.ts'
import type { StandbyStatus } from '../../peers/status.ts'
import type { Copy, RoleContext } from '../roles.ts'
import { type CopyKeeper, LocalCopy } from '../local-copy.ts'
import { ABANDONED_MS, MAX_FAILING_REQUESTS, READ_MS } from '../times.ts'

/**
 * Standby copies leave this share of the disk free, up to a limit. The reserve is twice the free
 * space at which a disk is reported as almost full.
 */
const RESERVE = { share: 0.2, maxBytes: 20 * 1024 ** 3 }
const NO_ROOM = 'too little disk space'

/**
 * This node's copies of shards that other nodes lead. A copy is read for a handover, for a claim,
 * or as the shard's standby.
 */
export class ReadAhead {
  readonly #context: RoleContext
  readonly #keeper: CopyKeeper

  constructor(context: RoleContext, keeper: CopyKeeper) {
    this.#keeper = keeper
    this.#context = context
  }

  get standbys(): StandbyStatus[] {
    const now = this.#context.clock.now()
    return this.#followed.map(({ localCopy, hasCaughtUp = false, currentMs = now }) => ({
      shard: localCopy.shard,
      hasCaughtUp,
      lagMs: Math.round(now - currentMs),
    }))
  }

  /** The copies that this node keeps as a standby. */
  get #followed(): Copy[] {
    return this.#context.table.all.flatMap(({ copy }) => (copy?.follows === undefined ? [] : copy))
  }

  /**
   * Reads a shard ahead of a handover. Resolves when the records below `end` are read, or after a
   * second.
   *
   * @throws if the copy cannot be written.
   */
  async prepare(shard: number, { key, end, neededBytes }: Prepare): Promise<void> {
    this.#dropIfForClaim(shard)
    const known = this.#find(shard, key)
    // Count the standby copies as free space, because they are deleted if the read needs the room.
    const roomBytes = (this.#space?.freeBytes ?? Infinity) + this.#followedBytes
    if (known === undefined && roomBytes < neededBytes) throw new NotDelivered(NO_ROOM)
    const copy = this.#keep(shard, key, known)
    let failure: Error | undefined
    const reading = copy.localCopy.readAhead(end).catch((error: unknown) => {
      failure = error as Error
    })
    await within(this.#context.clock, READ_MS, reading).catch(() => undefined)
    if (failure === undefined) return
    if (this.#copyOf(shard) === copy) this.#retire(shard)
    throw failure
  }

  /**
   * Begins to read the new records, as the shard's standby. Returns the reason if this node
   * refuses.
   */
  follow(shard: number, request: Follow): string | undefined {
    const { key, term, writer, end, purged, neededBytes } = request
    this.#dropIfForClaim(shard)
    const refusal = this.#refusal(shard, writer)
    if (refusal !== undefined) return refusal
    const followed = this.#find(shard, key)?.follows ?? request
    if (term < followed.term) return 'it follows a later leader'
    if (writer !== followed.writer) this.#retire(shard)
    const known = this.#copyOf(shard)
    // A handover is reading this copy, so leave it alone. As a standby's copy, it could be deleted
    // for reasons that must not stop a handover.
    if (known !== undefined && known.follows === undefined) return undefined
    if (known === undefined && this.#spareBytes < neededBytes + this.#promisedBytes) return NO_ROOM
    const copy = this.#keep(shard, key, known, request)
    copy.follows = request
    // Count a failing read only if there are new records, which show that NATS works for the
    // leader. In an outage of NATS, the copy must stay.
    const { readFailure } = copy.localCopy
    if (readFailure === undefined) copy.failingRequests = 0
    else if (end > followed.end) copy.failingRequests += 1
    if (copy.failingRequests < MAX_FAILING_REQUESTS) void this.#follow(copy, end, purged)
    else this.#resign(shard, `it cannot read from NATS: ${readFailure}`)
    return this.#refusal(shard, writer)
  }

  /**
   * Lets a standby read the last records of a leader that has fallen silent, so that nothing is
   * left to read after the standby's claim.
   */
  readRest(shard: number, { key, last }: StreamView): void {
    const copy = this.#copyOf(shard)
    if (copy?.follows === undefined || copy.localCopy.key !== key) return
    if (last >= copy.localCopy.end) void this.#follow(copy, last + 1, 0)
  }

  /**
   * Reads a shard whose leader is gone, in the seconds before this node may claim the shard.
   *
   * @param isSuccessor whether this node is next in line. That can change as other nodes start, and
   * for a moment while they claim their shards, so a copy is not dropped at once.
   */
  expectClaim(
    shard: number,
    { key, last, writer }: Take & { writer: string },
    isSuccessor: boolean,
  ): void {
    const nowMs = this.#context.clock.now()
    const copy = this.#copyOf(shard)
    if (copy === undefined && isSuccessor) {
      const localCopy = new LocalCopy(shard, key, this.#context)
      this.#context.table.of(shard).beginCopy({
        localCopy,
        atMs: nowMs,
        follows: undefined,
        succeeds: writer,
        failingRequests: 0,
      })
      localCopy.readForClaim(last + 1)
    } else if (copy?.succeeds !== undefined) {
      if (isSuccessor) copy.atMs = nowMs
      else if (nowMs - copy.atMs > READ_MS) this.#drop(shard)
    }
  }

  /** Drops a copy that was read for a claim. Call this when another node leads the shard. */
  #dropIfForClaim(shard: number): void {
    if (this.#copyOf(shard)?.succeeds !== undefined) this.#drop(shard)
  }

  /**
   * Reads up to `end` as a standby. Does nothing while an earlier read runs, since the leader will
   * ask again.
   */
  async #follow(copy: Copy, end: number, purged: number): Promise<void> {
    if (copy.isFollowing === true) return
    const { clock, logger } = this.#context
    const { localCopy } = copy
    const { shard } = localCopy
    const startMs = clock.now()
    let failure: string | undefined
    copy.isFollowing = true
    try {
      await localCopy.readAhead(end, purged)
      // Give up a copy with missing records. A later claim asks NATS for those records again.
      if (localCopy.hasLostRecords) failure = 'NATS lacks some records'
    } catch (error) {
      failure = (error as Error).message
    }
    copy.isFollowing = false
    copy.currentMs = startMs
    if (this.#copyOf(shard) !== copy) return
    if (failure !== undefined) {
      this.#resign(shard, failure)
    } else if (localCopy.isBloated) {
      logger.info(`reading shard ${shard} anew, since its copy has mostly finished messages`)
      this.#drop(shard)
    } else if (copy.hasCaughtUp !== true && clock.now() - startMs < READ_MS) {
      copy.hasCaughtUp = true
      logger.info(`standing by for shard ${shard} in term ${copy.follows!.term}`)
    }
  }

  #refusal(shard: number, writer: string): string | undefined {
    const { table, clock } = this.#context
    const { standbyTrust, resignation } = table.of(shard)
    return standbyTrust.probationOf(writer, clock.now()) === undefined ? undefined : resignation
  }

  #resign(shard: number, reason: string): void {
    const { table, clock, logger } = this.#context
    const state = table.of(shard)
    logger.warn(`no longer the standby of shard ${shard} - ${reason}`, { about: 'cluster' })
    const { writer } = state.copy!.follows!
    state.resignation = reason
    state.standbyTrust.failed(writer, clock.now())
    if (reason === NO_ROOM) this.#drop(shard)
    else this.#retire(shard)
  }

  /**
   * Drops standby copies, the largest first, until the disk's reserve is free again. Runs once a
   * second, even while no leader is heard.
   */
  keepReserve(): void {
    const copies = this.#followed.map(({ localCopy }) => localCopy)
    let missingBytes = copies.length === 0 ? 0 : -this.#spareBytes
    for (const { shard, diskBytes } of copies.toSorted((a, b) => b.diskBytes - a.diskBytes)) {
      if (missingBytes <= 0) return
      missingBytes -= diskBytes
      this.#resign(shard, NO_ROOM)
    }
  }

  /**
   * Deletes all standby copies at once, if that frees `wantedBytes`. Returns whether the copies
   * were deleted.
   */
  giveWay(wantedBytes: number): boolean {
    const copies = this.#followed
    if (copies.length === 0 || this.#followedBytes < wantedBytes) return false
    for (const { localCopy } of copies) {
      this.#resign(localCopy.shard, NO_ROOM)
      localCopy.removeReadAhead()
    }
    return true
  }

  /** Returns what has been read of the shard so far, or a new copy. */
  take(shard: number, { key, last, writer }: Take): LocalCopy {
    const copy = this.#find(shard, key)
    // Do not use a copy that is ahead of the stream. If NATS was restored from a backup, the stream
    // has fewer records than were read, or has records from another term.
    const isSameTerm = (copy?.follows?.writer ?? copy?.succeeds ?? writer) === writer
    const isCurrent = isSameTerm && (copy?.localCopy.end ?? 0) <= last + 1
    if (!isCurrent) this.#retire(shard)
    const localCopy = this.#context.table.of(shard).takeCopy()?.localCopy
    return localCopy ?? new LocalCopy(shard, key, this.#context)
  }

  /**
   * Drops the copies that no leader has asked for lately. A standby's copy of a shard without a
   * leader is kept, since this node may claim that shard.
   */
  dropAbandoned(peers: Peers): void {
    const now = this.#context.clock.now()
    for (const { shard, copy } of this.#context.table.all) {
      if (copy === undefined) continue
      const leader = peers.leaderOf(shard)
      if (copy.follows !== undefined && leader === undefined) copy.atMs = now
      const isOutdated = (leader?.term ?? 0) > (copy.follows?.term ?? Infinity)
      if (isOutdated || now - copy.atMs >= ABANDONED_MS) this.#retire(shard)
      else if (leader !== undefined) this.#dropIfForClaim(shard)
    }
  }

  retireAll(): void {
    for (const { shard } of this.#context.table.all) this.#retire(shard)
  }

  dropAll(): void {
    for (const { shard } of this.#context.table.all) this.#drop(shard)
  }

  get #space(): { freeBytes: number; totalBytes: number } | undefined {
    const { files, folder } = this.#context
    return files.space?.(path.dirname(folder))
  }

  /** The free space beyond the reserve. */
  get #spareBytes(): number {
    const { freeBytes = Infinity, totalBytes = 0 } = this.#space ?? {}
    return freeBytes - Math.min(RESERVE.share * totalBytes, RESERVE.maxBytes)
  }

  get #followedBytes(): number {
    return this.#followed.reduce((sum, { localCopy }) => sum + localCopy.diskBytes, 0)
  }

  /**
   * The space that is set aside for the standbys that are still reading their backlog, and that
   * they have not used yet.
   */
  get #promisedBytes(): number {
    let bytes = 0
    for (const { hasCaughtUp, follows, localCopy } of this.#followed) {
      if (hasCaughtUp !== true) bytes += Math.max(follows!.neededBytes - localCopy.diskBytes, 0)
    }
    return bytes
  }

  #keep(shard: number, key: string, known: Copy | undefined, follows?: Follow): Copy {
    const copy = known ?? {
      localCopy: new LocalCopy(shard, key, this.#context, follows?.writer),
      atMs: 0,
      follows,
      failingRequests: 0,
    }
    if (known === undefined) this.#context.table.of(shard).beginCopy(copy)
    copy.atMs = this.#context.clock.now()
    return copy
  }

  #copyOf(shard: number): Copy | undefined {
    return this.#context.table.of(shard).copy
  }

  #find(shard: number, key: string): Copy | undefined {
    if (this.#copyOf(shard)?.localCopy.key !== key) this.#retire(shard)
    return this.#copyOf(shard)
  }

  /** Ends a copy, but keeps its files until the stream is known to have the copy's records. */
  #retire(shard: number): void {
    this.#context.table.of(shard).takeCopy()?.localCopy.retire(this.#keeper)
  }

  #drop(shard: number): void {
    this.#context.table.of(shard).takeCopy()?.localCopy.close()
  }
}
