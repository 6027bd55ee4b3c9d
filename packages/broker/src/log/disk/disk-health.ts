import { isDefect, type OnDefect, rethrow } from '../../assert.ts'
import type { Clock } from '../../clock.ts'
import type { LogFiles } from '../files.ts'

const PROBE_INTERVAL_MS = 1_000
const PROBE = Buffer.alloc(64 * 1024, 1)

/** Tries whether the disk can be written to. */
export type Probe = (done: (error: Error | null) => void) => void

/**
 * Knows whether the data path can be written to. Whoever fails to write reports it here. The disk is then tried once
 * a second until it works again.
 */
export class DiskHealth {
  /** What the disk reported last; undefined while it works. */
  failure: Error | undefined
  /** Deletes what can be spared of a full disk. Returns whether there was any. */
  onFull: () => boolean = () => false
  /** Runs before a log writes `bytes`, so that space can be reclaimed while compaction still has room to work. */
  beforeWrite: (bytes: number) => void = () => undefined
  /** Runs when the disk works again. If this throws, the disk counts as not working. */
  onWell: () => void = () => undefined
  readonly #clock: Clock
  readonly #probe: Probe
  readonly #onDefect: OnDefect
  /** Whether something may be left that can be spared. */
  #hasSpare = true
  #isMakingRoom = false
  #isProbing = false
  #isClosed = false

  constructor(clock: Clock, probe: Probe, onDefect: OnDefect = rethrow) {
    this.#clock = clock
    this.#probe = probe
    this.#onDefect = onDefect
  }

  /**
   * Reports a failed write. Returns false if the same failure is known already, since a disk that fails, fails for all
   * topics; and for a defect, which is no fault of the disk.
   */
  failed(error: Error): boolean {
    if (isDefect(error)) {
      this.#onDefect(error)
      return false
    }
    const isNews = codeOf(this.failure) !== codeOf(error)
    this.failure = error
    this.suspect()
    return isNews
  }

  /** Whether space matters more than how long it takes to free it. */
  get isRoomWanted(): boolean {
    return this.#isMakingRoom || isFull(this.failure)
  }

  /** Makes room if a write has failed because the disk is full. Returns whether it is worth another try. */
  makeRoomAfter(error: Error | undefined): boolean {
    if (!isFull(error) || !this.#hasSpare) return false
    this.#isMakingRoom = true
    try {
      this.#hasSpare = this.onFull()
    } finally {
      this.#isMakingRoom = false
    }
    return this.#hasSpare
  }

  /** Tries the disk soon, although no write has failed. */
  suspect(): void {
    if (this.#isProbing || this.#isClosed) return
    this.#isProbing = true
    this.#clock.after(PROBE_INTERVAL_MS, () => {
      if (this.#isClosed) return
      try {
        this.#hasSpare = true
        this.makeRoomAfter(this.failure)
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
    if (this.failure === undefined) return
    try {
      this.onWell()
      this.failure = undefined
    } catch (cause) {
      this.failed(cause as Error)
      this.suspect()
    }
  }

  close(): void {
    this.#isClosed = true
  }
}

/** Tries a disk by writing, syncing and removing a file. */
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

/** Whether the disk works, but is full. */
export function isFull(error: Error | undefined): boolean {
  const code = codeOf(error)
  return code === 'ENOSPC' || code === 'EDQUOT'
}

/** Whether the disk can still be read. */
export function isReadable(error: Error | undefined): boolean {
  return isFull(error) || codeOf(error) === 'EROFS'
}

/** Whether the process or the system has run out of something that it may have again later. */
export function isShortage(error: Error): boolean {
  return ['EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN'].includes(codeOf(error) ?? '')
}

function codeOf(error: Error | undefined): string | undefined {
  return error === undefined ? undefined : ((error as NodeJS.ErrnoException).code ?? error.message)
}
