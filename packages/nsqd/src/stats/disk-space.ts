import { close, open, statfs } from 'node:fs'
import path from 'node:path'

import type { Broker } from '@tsq/broker'

import { DiskTrend } from '../system/disk-trend.ts'
import type { PinnedVolume } from '../system/pinned-volume.ts'
import { type VolumeSpace, volumeSpace } from '../system/volume-space.ts'

/** How long a reading is cached. */
const CACHE_MS = 5_000
const WATCH_MS = 2_000
const MOVED_ADVICE =
  'A restart now would not find the stored messages. If a volume was detached, mount it again. If one was mounted over the data, unmount it, and drain this node before mounting it again'

/**
 * Free space on the file system of the data path. It is read in the background, because a network file system may
 * be slow.
 */
export class DiskSpace {
  #space: VolumeSpace | undefined
  #freeInodes: number | undefined
  #isReadOnly = false
  #isTestingAccess = false
  readonly #folder: string
  readonly #trend = new DiskTrend()
  #readAtMs = Number.NEGATIVE_INFINITY
  #isReading = false
  #timer: NodeJS.Timeout | undefined
  #afterRead: (() => void) | undefined

  constructor(folder: string) {
    this.#folder = folder
    this.#read()
  }

  /**
   * Keeps the values current until {@link close}. Otherwise each use starts the reading for the next.
   *
   * It also tells the broker if the data path has moved. That check blocks, so it follows a reading,
   * which has shown that the volume answers.
   */
  watch(volume: PinnedVolume, { logContext, logger }: Pick<Broker, 'logContext' | 'logger'>): void {
    this.#afterRead = (): void => {
      this.#testAccess()
      const error = volume.findMove()
      if (error !== undefined && logContext.disk.markUnusable(error))
        logger.error(`DISK: refusing publishes - ${error.message}. ${MOVED_ADVICE}`, {
          about: 'disk',
        })
    }
    this.#timer ??= setInterval(() => this.#read(), WATCH_MS).unref()
  }

  close(): void {
    clearInterval(this.#timer)
    this.#afterRead = undefined
  }

  /** Bytes that nsqd may still write; undefined where the system doesn't say. */
  get free(): number | undefined {
    this.#refresh()
    return this.#space?.freeBytes
  }

  get size(): number | undefined {
    this.#refresh()
    return this.#space?.totalBytes
  }

  /** Undefined on a file system without a limit on files. */
  get freeInodes(): number | undefined {
    this.#refresh()
    return this.#freeInodes
  }

  /** An idle node has no write that would find this out. */
  get isReadOnly(): boolean {
    return this.#isReadOnly
  }

  /** The age of these values. */
  get ageMs(): number | undefined {
    return this.#space && Math.round(performance.now() - this.#readAtMs)
  }

  /** The time until only the reserve is left; undefined unless the disk is filling. */
  fullInMs(reserveBytes: number): number | undefined {
    const rate = this.#trend.bytesPerMs
    if (this.#space === undefined || rate <= 0) return undefined
    return Math.round(Math.max(this.#space.freeBytes - reserveBytes, 0) / rate)
  }

  #refresh(): void {
    if (performance.now() - this.#readAtMs >= CACHE_MS) this.#read()
  }

  #read(): void {
    if (this.#isReading) return
    this.#isReading = true
    statfs(this.#folder, (error, stats) => {
      this.#isReading = false
      this.#readAtMs = performance.now()
      this.#space = error === null ? volumeSpace(this.#folder, stats) : undefined
      // Some file systems report 2^64 - 1 for no limit.
      const isLimited = error === null && stats.files > 0 && Number.isSafeInteger(stats.ffree)
      this.#freeInodes = isLimited ? stats.ffree : undefined
      if (this.#space !== undefined) this.#trend.add(this.#readAtMs, this.#space.freeBytes)
      this.#afterRead?.()
    })
  }

  /** Opens a file without writing to it. After an error ext4 refuses that, although `access` still passes. */
  #testAccess(): void {
    if (this.#isTestingAccess) return
    this.#isTestingAccess = true
    const done = (): void => void (this.#isTestingAccess = false)
    open(path.join(this.#folder, 'topics', '.running'), 'r+', (error, descriptor) => {
      this.#isReadOnly = error?.code === 'EROFS'
      if (error === null) close(descriptor, done)
      else done()
    })
  }
}
