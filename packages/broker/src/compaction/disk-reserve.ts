// Hot: `admit` runs for every publish. See docs/dev/storage.md#the-disk-reserve.

import type { LogContext } from '../log/context.ts'
import { writableBytesOf } from '../log/files.ts'
import type { Logger } from '../base/logger.ts'
import type { BrokerOptions } from '../settings/options.ts'
import { PublishFailure } from '../log/outcomes.ts'
import { Ballast, BALLAST_BYTES } from './ballast.ts'
import type { Compactor } from './compactor.ts'

const MIB = 1024 * 1024
/** The default reserve is this share of the capacity, which is the free space plus the size of the logs. */
const DEFAULT_SHARE = 1 / 16
const MAX_DEFAULT_BYTES = 128 * MIB
/**
 * A segment is sealed at this share of the capacity, so that dead letters for all its messages fit
 * into half the reserve.
 */
const SEGMENT_SHARE = 1 / 64
const MIN_SEGMENT_BYTES = MIB / 4
/**
 * Free space is measured whenever this share of the reserve has been admitted. A full disk must
 * regain the same amount before it accepts publishes again.
 */
const MARGIN_SHARE = 1 / 8
const MAX_MARGIN_BYTES = 16 * MIB
/** The ballast is written once both the logs and the space outside the reserve have this size. */
const BALLAST_FROM_BYTES = 4 * BALLAST_BYTES
const POLL_MS = 1_000

/**
 * The share of the reserve that each kind of write leaves free. Checkpoints and compaction may use
 * the whole reserve.
 */
export const FOR_PUBLISH = 1
/** Records go on while the space of older ones is being freed for publishes, and results also on a full disk. */
const FOR_RECORDS = 7 / 8
export const FOR_DEAD_LETTERS = 1 / 2
/** A return frees a larger dead letter, so it must still fit when dead letters do not. */
export const FOR_RETURN = 1 / 4

/** Refuses writes before the disk is full, since consumers need space in order to free any. */
export class DiskReserve {
  /** An `ENOSPC` error from the first refusal until there is room again. */
  failure: Error | undefined
  /** The size of the reserve; 0 if it is off, or if the file system reports no free space figure. */
  bytes = 0
  readonly #options: BrokerOptions
  readonly #context: LogContext
  readonly #compactor: Compactor
  readonly #logger: Logger
  /** The free space at the last measurement, less what has been admitted since. */
  #freeBytes = Infinity
  #bytesUntilMeasured = 0
  /** The part of the reserve that is for another program. */
  #sharedBytes = 0
  /** The largest write refused since the last poll. */
  #refusedBytes = 0
  #cancelPoll: (() => void) | undefined
  #isClosed = false

  constructor(options: BrokerOptions, context: LogContext, compactor: Compactor, logger: Logger) {
    this.#options = options
    this.#context = context
    this.#compactor = compactor
    this.#logger = logger
  }

  /** Takes the first measurement. Must be called once the logs are open. */
  start(): void {
    this.#measure()
    if (this.bytes > 0 && this.bytes < this.#options.diskReserve) {
      this.#logger.warn(
        `DISK: --disk-reserve exceeds half of the volume, using ${inMegabytes(this.bytes)}`,
      )
    }
    this.check()
  }

  /**
   * Accounts for a message that is about to be appended to a log. Compacts logs and deletes history
   * if that makes the message fit.
   *
   * @param share of the reserve that must stay free.
   * @throws {PublishFailure}
   */
  admit(bytes: number, share: number): void {
    if (bytes > this.#bytesUntilMeasured || this.#freeBytes - bytes < this.bytes * share) {
      // A return frees no space: it is reading a segment that compaction could replace.
      const mayFree = this.failure === undefined && share !== FOR_RETURN
      if (!this.#hasRoom(bytes, share, mayFree)) {
        this.#refusedBytes = Math.max(this.#refusedBytes, bytes)
        const cause = this.#fail()
        throw new PublishFailure('disk', cause.message, { cause })
      }
    }
    this.charge(bytes)
  }

  /** Like {@link admit}, for a finished record. It frees nothing, and its refusal affects no other write. */
  admitRecord(bytes: number): void {
    if (bytes > this.#bytesUntilMeasured || this.#freeBytes - bytes < this.bytes * FOR_RECORDS) {
      if (!this.#hasRoom(bytes, FOR_RECORDS, false))
        throw new PublishFailure('disk', 'no space left on device outside --disk-reserve')
    }
    this.charge(bytes)
  }

  /** Accounts for a message that cannot be refused. */
  charge(bytes: number): void {
    this.#freeBytes -= bytes
    this.#bytesUntilMeasured -= bytes
  }

  /** Measures again, since partitions, restored logs and other programs bypass {@link admit}. */
  check(): void {
    if (this.failure === undefined && !this.#hasRoom(0, FOR_PUBLISH, true)) this.#fail()
  }

  /** Enlarges the reserve by the space that another program on the volume needs, and measures. */
  leaveFree(bytes: number): void {
    this.#sharedBytes = bytes
    if (this.#isClosed) return
    try {
      this.check()
    } catch (error) {
      this.#logger.error(`DISK: failed to free space - ${(error as Error).message}`, {
        about: 'disk',
      })
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelPoll?.()
  }

  #marginBytes(): number {
    return Math.min(this.bytes * MARGIN_SHARE, MAX_MARGIN_BYTES)
  }

  #logBytes(): number {
    return this.#compactor.topics.reduce((sum, { log }) => sum + log.diskBytes, 0)
  }

  #hasRoom(bytes: number, share: number, mayFree: boolean): boolean {
    const { clock, disk } = this.#context
    const endMs = clock.now() + POLL_MS
    this.#measure()
    if (mayFree && this.#freeBytes - bytes < this.bytes * share) {
      this.#compactor.closeSealed()
      this.#measure()
    }
    while (this.#freeBytes - bytes < this.bytes * share) {
      if (!mayFree || clock.now() > endMs) return false
      const capacity = this.#freeBytes + this.#logBytes()
      const hasFreed = disk.makeRoom()
      this.#measure()
      if (!hasFreed) return this.#freeBytes - bytes >= this.bytes * share
      // Some file systems report freed blocks late. Count them now, or more history would go.
      this.#freeBytes = Math.max(this.#freeBytes, capacity - this.#logBytes())
    }
    return true
  }

  #measure(): void {
    const { dataPath, diskReserve, maxBytesPerFile } = this.#options
    const space = diskReserve === 0 ? undefined : this.#context.openFiles.files.space?.(dataPath)
    this.#freeBytes = writableBytesOf(space)
    if (space === undefined) {
      this.bytes = 0
      this.#bytesUntilMeasured = MAX_MARGIN_BYTES
      return
    }
    // The program that shares the reserve may be unable to use the blocks reserved for root.
    if (this.#sharedBytes > 0) this.#freeBytes = space.freeBytes
    const capacity = this.#freeBytes + this.#logBytes()
    this.bytes = Math.floor(
      diskReserve > 0
        ? Math.min(diskReserve, space.totalBytes / 2)
        : Math.min(capacity * DEFAULT_SHARE, MAX_DEFAULT_BYTES),
    )
    this.bytes += this.#sharedBytes
    this.#bytesUntilMeasured = this.#marginBytes()
    const ballast = (this.#compactor.ballast ??= new Ballast(
      this.#context.openFiles.files,
      dataPath,
    ))
    if (Math.min(this.#logBytes(), this.#freeBytes - this.bytes) >= BALLAST_FROM_BYTES) {
      const before = ballast.bytes
      ballast.fill()
      this.#freeBytes -= ballast.bytes - before
    }
    const segmentBytes = Math.max(capacity * SEGMENT_SHARE, MIN_SEGMENT_BYTES)
    for (const { log } of this.#compactor.topics) {
      this.#freeBytes -= log.unwrittenBytes
      const activeBytes = log.segments!.active?.bytes ?? 0
      if (segmentBytes < maxBytesPerFile && activeBytes >= segmentBytes) log.seal()
    }
  }

  #fail(): Error {
    if (this.failure !== undefined) return this.failure
    const text = 'ENOSPC: no space left on device outside --disk-reserve'
    this.failure = Object.assign(new Error(text), { code: 'ENOSPC' })
    const [free, reserve] = [this.#freeBytes, this.bytes].map(inMegabytes)
    const advice =
      this.#freeBytes < this.bytes * FOR_DEAD_LETTERS
        ? `. If they free none, enlarge the volume or remove other files until df shows ${Math.ceil(this.bytes / MIB)} MiB available; no restart is needed`
        : ''
    this.#logger.error(
      `DISK: full, refusing publishes until consumers free space (${free} free, --disk-reserve is ${reserve})${advice}`,
      { about: 'disk' },
    )
    this.#pollLater()
    return this.failure
  }

  #pollLater(): void {
    if (this.#isClosed) return
    this.#cancelPoll = this.#context.clock.after(POLL_MS, () => {
      try {
        this.#poll()
      } finally {
        if (this.failure !== undefined) this.#pollLater()
      }
    })
  }

  #poll(): void {
    const wantedBytes = Math.max(this.#marginBytes(), Math.min(this.#refusedBytes, this.bytes))
    this.#refusedBytes = 0
    if (!this.#hasRoom(wantedBytes, FOR_PUBLISH, true)) return
    this.failure = undefined
    this.#logger.info(`DISK: ${inMegabytes(this.#freeBytes)} free, accepting publishes again`)
  }
}

function inMegabytes(bytes: number): string {
  return `${(Math.max(bytes, 0) / MIB).toFixed(1)} MiB`
}
