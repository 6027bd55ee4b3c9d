import { errorCodeOf, isFromSync, isFull } from '@tsq/protocol/system-errors'

import { isDefect, type OnDefect, rethrow } from '../../base/assert.ts'
import type { Clock } from '../../time/clock.ts'
import type { LogFiles } from '../files.ts'

const PROBE_INTERVAL_MS = 1_000
const PROBE = Buffer.alloc(64 * 1024, 1)

/** Tests whether the disk is writable. */
export type Probe = (done: (error: Error | null) => void) => void

/** Tests whether one folder is writable. @throws file system errors. */
export type FolderProbe = () => void

/** A write that failed for lack of space. */
export interface RefusedWrite {
  readonly error: Error
  /** 0 if its size is unknown. */
  readonly bytes: number
}

/** Tracks whether the data path is writable. After a failed write is reported, it probes the disk once a second until it recovers. */
export class DiskHealth {
  /** The last disk error; undefined while the disk is healthy. */
  failure: Error | undefined
  /**
   * Whether a sync has failed since the disk was last healthy. Writes still reach the page cache
   * then, so their success proves nothing.
   */
  hasFailedSync = false
  /** See {@link markUnusable}. */
  isUnusable = false
  /** Frees space on a full disk. Returns whether any was freed. */
  onFull: (refused?: RefusedWrite) => boolean = () => false
  /** Runs before a log writes `bytes`, so that space can be reclaimed while compaction still has room to work. */
  beforeWrite: (bytes: number) => void = () => undefined
  /** Runs when the disk recovers. If it throws, the disk still counts as failed. */
  onRecovered: () => void = () => undefined
  readonly #clock: Clock
  readonly #probe: Probe
  readonly #onDefect: OnDefect
  /** For the folders in which a write has failed, until they have passed. */
  readonly #folderProbes = new Set<FolderProbe>()
  /** See {@link recoverAfter}. */
  readonly #syncProbes: Probe[] = []
  /** False once an attempt has freed nothing, until the next probe. */
  #canFreeSpace = true
  /** The largest write that was refused since the last probe. */
  #refusedBytes = 0
  #isMakingRoom = false
  #isProbing = false
  #isClosed = false

  constructor(clock: Clock, probe: Probe, onDefect: OnDefect = rethrow) {
    this.#clock = clock
    this.#probe = probe
    this.#onDefect = onDefect
  }

  /**
   * Reports a failed write. Returns whether to log it: not if the same error is already known, since a disk fails for
   * all topics at once, and not for a bug in the program.
   *
   * @param probeFolder must pass too before the disk counts as recovered, since the cause may be
   * the folder alone.
   */
  failed(error: Error, probeFolder?: FolderProbe): boolean {
    if (isDefect(error)) {
      this.#onDefect(error)
      return false
    }
    const shouldLog = codeOf(this.failure) !== codeOf(error)
    this.failure = error
    this.hasFailedSync ||= isFromSync(error)
    if (probeFolder !== undefined) this.#folderProbes.add(probeFolder)
    this.suspect()
    return shouldLog
  }

  /**
   * Reports a failed write of a file whose owner retries it and keeps its error. The cause may be
   * that file or its folder, so a probe decides whether the disk has failed. Returns whether to log
   * it: at most once per probe, since a disk fails for all topics at once.
   */
  fileFailed(error: Error): boolean {
    if (isDefect(error) || isFull(error)) return this.failed(error)
    const shouldLog = !this.#isProbing
    this.suspect()
    return shouldLog
  }

  /**
   * Reports that the next start would not find or trust what is written now, even if writes succeed:
   * the data path has moved, or this run could not be recorded. All publishes and new topics are
   * refused until the disk recovers. Returns whether to log it.
   */
  markUnusable(error: Error): boolean {
    const shouldLog = this.failed(error) || !this.isUnusable
    this.isUnusable = true
    return shouldLog
  }

  /** After a failed sync: adds a probe that must pass once before the disk counts as recovered. */
  recoverAfter(probe: Probe): void {
    this.#syncProbes.push(probe)
    this.suspect()
  }

  /** Whether space matters more than how long it takes to free it. */
  get isRoomWanted(): boolean {
    return this.#isMakingRoom || isFull(this.failure)
  }

  /** Frees space if a write failed because the disk is full. Returns whether to retry the write. */
  makeRoomAfter(error: Error | undefined, bytes = 0): boolean {
    if (error === undefined || !isFull(error)) return false
    if (this.#canFreeSpace) this.#canFreeSpace = this.makeRoom({ error, bytes })
    if (!this.#canFreeSpace) this.#refusedBytes = Math.max(this.#refusedBytes, bytes)
    return this.#canFreeSpace
  }

  /**
   * Frees space at once. Returns whether any was freed.
   *
   * @param refused undefined if the caller has measured that space is short.
   */
  makeRoom(refused?: RefusedWrite): boolean {
    this.#isMakingRoom = true
    try {
      return this.onFull(refused)
    } finally {
      this.#isMakingRoom = false
    }
  }

  /** Schedules a probe, even if no write has failed. */
  suspect(): void {
    if (this.#isProbing || this.#isClosed) return
    this.#isProbing = true
    this.#clock.after(PROBE_INTERVAL_MS, () => {
      if (this.#isClosed) return
      try {
        this.#canFreeSpace = true
        this.makeRoomAfter(this.failure, this.#refusedBytes)
        this.#refusedBytes = 0
      } finally {
        this.#probe((error) => this.#probed(error))
      }
    })
  }

  #probed(error: Error | null): void {
    this.#isProbing = false
    if (this.#isClosed) return
    if (error !== null) {
      this.failed(error)
      return
    }
    const [next] = this.#syncProbes
    if (next !== undefined) {
      this.#isProbing = true
      next((cause) => {
        if (cause === null) this.#syncProbes.shift()
        this.#clock.soon(() => this.#probed(cause))
      })
      return
    }
    if (this.failure === undefined) return
    try {
      for (const probeFolder of this.#folderProbes) {
        probeFolder()
        this.#folderProbes.delete(probeFolder)
      }
      this.onRecovered()
      this.failure = undefined
      this.hasFailedSync = false
      this.isUnusable = false
      this.#canFreeSpace = true
    } catch (cause) {
      this.failed(cause as Error)
      this.suspect()
    }
  }

  close(): void {
    this.#isClosed = true
  }
}

/** Probes a disk by writing, syncing and removing a file. */
export function probeWith(files: LogFiles, file: string): Probe {
  return (done) => {
    let descriptor: number
    try {
      descriptor = files.open(file, 'append')
    } catch (error) {
      done(error as Error)
      return
    }
    const finish = (error: Error | null): void => {
      let failure = error
      try {
        files.close(descriptor)
        files.remove(file)
      } catch (cause) {
        failure ??= cause as Error
      }
      done(failure)
    }
    try {
      const written = files.writev(descriptor, [PROBE])
      if (written < PROBE.length) files.writev(descriptor, [PROBE.subarray(written)])
      files.syncLater(descriptor, finish)
    } catch (error) {
      finish(error as Error)
    }
  }
}

/** Equal for errors with the same cause, so that it is logged once. */
export function codeOf(error: Error | undefined): string | undefined {
  return errorCodeOf(error) ?? error?.message
}
