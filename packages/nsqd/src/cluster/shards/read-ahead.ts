import path from 'node:path'

import { NotDelivered } from '../../replication/transport.ts'
import type { StreamView } from '../../replication/stream/replica-streams.ts'
import { within } from '../deadline.ts'
import type { Follow, Prepare, Take } from '../peers/messages.ts'
import type { Peers, StandbyStatus } from '../peers/peers.ts'
import type { ShardContext } from './context.ts'
import { LocalCopy } from './local-copy.ts'

/** A successor responds after this long even if it is still reading. A standby whose read is shorter has caught up. */
export const READ_MS = 1_000
/** A copy is dropped when the leader has not asked for it for this long. */
const ABANDONED_MS = 30_000
/** A standby leaves this share of the disk free, up to a limit. */
const RESERVE = { share: 0.1, maxBytes: 1024 ** 3 }

interface Copy {
  readonly localCopy: LocalCopy
  atMs: number
  /** Set for a standby: the term that it follows. */
  term?: number
  isFollowing?: boolean
  hasCaughtUp?: boolean
}

/** This node's copies of shards that others lead: for a handover, or as their standby. */
export class ReadAhead {
  readonly #context: ShardContext
  readonly #copies = new Map<number, Copy>()
  /** By shard, why following it has failed, until its leader has been told. */
  readonly #failures = new Map<number, string>()

  constructor(context: ShardContext) {
    this.#context = context
  }

  get standbys(): StandbyStatus[] {
    return [...this.#copies].flatMap(([shard, { term, hasCaughtUp = false }]) =>
      term === undefined ? [] : [{ shard, hasCaughtUp }],
    )
  }

  /** Resolves when it has read up to `end`, or after a second. @throws if the copy cannot be written. */
  async prepare(shard: number, { key, end, neededBytes = 0 }: Prepare): Promise<void> {
    const known = this.#find(shard, key)
    if (known === undefined && (this.#space?.freeBytes ?? Infinity) < neededBytes)
      throw new NotDelivered('too little disk space')
    const copy = this.#keep(shard, key, known)
    let failure: Error | undefined
    const reading = copy.localCopy.readAhead(end).catch((error: unknown) => {
      failure = error as Error
    })
    await within(this.#context.clock, READ_MS, reading).catch(() => undefined)
    if (failure === undefined) return
    if (this.#copies.get(shard) === copy) this.#drop(shard)
    throw failure
  }

  /** Begins to read what is new, as the shard's standby. Returns why it refuses, if it does. */
  follow(shard: number, { key, term, end, purged, neededBytes }: Follow): string | undefined {
    const failure = this.#failures.get(shard)
    if (this.#failures.delete(shard)) return failure
    const followed = this.#find(shard, key)?.term ?? term
    if (term < followed) return 'it follows a later leader'
    if (term > followed) this.#drop(shard)
    const known = this.#copies.get(shard)
    if (!this.#hasRoomFor(known === undefined ? neededBytes : 0)) {
      this.#drop(shard)
      return 'too little disk space'
    }
    const copy = this.#keep(shard, key, known)
    copy.term = term
    void this.#follow(copy, end, purged)
    return undefined
  }

  /** Lets a standby read the last records of a leader that has fallen silent, so that its claim finds none left. */
  readRest(shard: number, { key, last }: StreamView): void {
    const copy = this.#copies.get(shard)
    if (copy?.term === undefined || copy.localCopy.key !== key) return
    if (last >= copy.localCopy.end) void this.#follow(copy, last + 1, 0)
  }

  /** Does nothing while an earlier read runs. The leader asks again. */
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
      // A claim asks NATS for them again.
      if (localCopy.hasLostRecords) failure = 'NATS lacks some records'
    } catch (error) {
      failure = (error as Error).message
    }
    copy.isFollowing = false
    if (this.#copies.get(shard) !== copy) return
    if (failure !== undefined) {
      logger.warn(`no longer the standby of shard ${shard} - ${failure}`)
      this.#failures.set(shard, failure)
      this.#drop(shard)
    } else if (localCopy.isBloated) {
      logger.info(`reading shard ${shard} anew, since its copy has mostly finished messages`)
      this.#drop(shard)
    } else if (copy.hasCaughtUp !== true && clock.now() - startMs < READ_MS) {
      copy.hasCaughtUp = true
      logger.info(`standing by for shard ${shard} in term ${copy.term}`)
    }
  }

  /** What was read of the shard so far, or a new copy. */
  take(shard: number, { key, last, term }: Take): LocalCopy {
    const copy = this.#find(shard, key)
    // If NATS was restored from a backup, the stream has fewer records than were read, or other ones from a later term.
    const isCurrent = (copy?.term ?? term) === term && (copy?.localCopy.end ?? 0) <= last + 1
    if (!isCurrent) this.#drop(shard)
    const localCopy = this.#copies.get(shard)?.localCopy
    this.#copies.delete(shard)
    return localCopy ?? new LocalCopy(shard, key, this.#context)
  }

  /** Drops the copies that no leader wants. A standby of a shard without a leader stays. */
  dropAbandoned(peers: Peers): void {
    const now = this.#context.clock.now()
    for (const [shard, copy] of this.#copies) {
      const leader = peers.leaderOf(shard)
      if (copy.term !== undefined && leader === undefined) copy.atMs = now
      const isOutdated = (leader?.term ?? 0) > (copy.term ?? Infinity)
      if (isOutdated || now - copy.atMs >= ABANDONED_MS) this.#drop(shard)
    }
  }

  dropAll(): void {
    for (const shard of this.#copies.keys()) this.#drop(shard)
  }

  get #space(): { freeBytes: number; totalBytes: number } | undefined {
    const { files, folder } = this.#context
    return files.space?.(path.dirname(folder))
  }

  #hasRoomFor(bytes: number): boolean {
    const { freeBytes = Infinity, totalBytes = 0 } = this.#space ?? {}
    return freeBytes - bytes >= Math.min(RESERVE.share * totalBytes, RESERVE.maxBytes)
  }

  #keep(shard: number, key: string, known: Copy | undefined): Copy {
    const copy = known ?? { localCopy: new LocalCopy(shard, key, this.#context), atMs: 0 }
    this.#copies.set(shard, copy)
    copy.atMs = this.#context.clock.now()
    return copy
  }

  #find(shard: number, key: string): Copy | undefined {
    if (this.#copies.get(shard)?.localCopy.key !== key) this.#drop(shard)
    return this.#copies.get(shard)
  }

  #drop(shard: number): void {
    this.#copies.get(shard)?.localCopy.close()
    this.#copies.delete(shard)
  }
}
