import path from 'node:path'

import type { LogContext } from '../context.ts'
import type { Segment } from '../disk/segment.ts'
import type { Segments } from '../disk/segments.ts'
import { writeFully } from '../disk/write-batches.ts'
import type { Range } from '../holes.ts'
import { type Done, syncFileLater, syncFolderLater } from './sync-later.ts'

const REWRITE_BYTES = 256 * 1024

/** What the log's writer knows about its messages. */
export interface WriteProgress {
  /** Messages below are in a segment. */
  writtenSequence(): number
  /** The log's own syncs have covered the messages below, or failed for them. */
  syncedSequence(): number
  /** Records that the sync of a segment has failed. The kernel reports that only once. */
  syncFailed(segment: Segment, error: Error): void
}

/**
 * Makes a range of a log's messages durable on request, whatever the log's level. Unlike the
 * log's own syncs, this covers the names of their segments and folders, messages that an earlier
 * process wrote, and messages whose sync has failed.
 */
export class RangeSyncs {
  readonly #folder: string
  readonly #segments: Segments
  readonly #context: LogContext
  readonly #progress: WriteProgress
  /** Messages below were written by an earlier process, which may not have synced them. */
  readonly #openedSequence: number
  /** The messages that the latest sync of this class has covered. */
  #lastSynced: Range = [0, 0]
  /** The folders above the log's own, as long as their names may not be durable. */
  #parents: readonly string[]

  /** @param hasDurableName whether the log's folder was synced when it was created. */
  constructor(
    folder: string,
    segments: Segments,
    context: LogContext,
    progress: WriteProgress,
    hasDurableName: boolean,
  ) {
    this.#folder = folder
    this.#segments = segments
    this.#context = context
    this.#progress = progress
    this.#openedSequence = segments.endSequence
    const root = path.dirname(folder)
    this.#parents = hasDurableName ? [] : [root, path.dirname(root)]
  }

  /** Whether the messages are known to be durable. */
  isSynced(range: Range): boolean {
    return (
      this.#isCovered(range) &&
      this.#parents.length === 0 &&
      this.#segmentsOf(range).every(({ isNameSynced, isDoubtful }) => isNameSynced && !isDoubtful)
    )
  }

  /** Blocks until the messages are durable. @throws file system errors. */
  sync(range: Range): void {
    const { files } = this.#context.openFiles
    const { segments, folders, end } = this.#plan(range)
    for (const segment of segments) {
      const descriptor = files.open(segment.file, 'read')
      try {
        files.sync(descriptor)
      } catch (error) {
        this.#progress.syncFailed(segment, error as Error)
        throw error
      } finally {
        files.close(descriptor)
      }
    }
    for (const folder of folders) files.syncFolder(folder)
    end()
  }

  /** Like {@link sync}, without blocking. */
  syncLater(range: Range, done: Done): void {
    const { files } = this.#context.openFiles
    let plan: Plan
    try {
      plan = this.#plan(range)
    } catch (error) {
      done(error as Error)
      return
    }
    const { segments, folders, end } = plan
    const next: Done = (error) => {
      if (error !== null) return done(error)
      const segment = segments.shift()
      if (segment !== undefined) return this.#syncSegment(segment, next)
      const folder = folders.shift()
      if (folder !== undefined) return syncFolderLater(files, folder, next)
      end()
      return done(null)
    }
    next(null)
  }

  #syncSegment(segment: Segment, done: Done): void {
    const wasDoubtful = segment.isDoubtful
    syncFileLater(this.#context.openFiles.files, segment.file, (error) => {
      // Compaction syncs what it keeps of a segment, and a deleted one had nothing pending.
      if (segment.isRemoved) return done(null)
      if (error !== null) this.#progress.syncFailed(segment, error)
      // The log's own sync may have received the error instead.
      const hasFailed = segment.isDoubtful && !wasDoubtful
      return done(error ?? (hasFailed ? new Error(`a sync of ${segment.file} has failed`) : null))
    })
  }

  /** Lists what must be synced, and writes again what a failed sync may have dropped. */
  #plan(range: Range): Plan {
    if (range[1] > this.#progress.writtenSequence())
      throw this.#context.disk.failure ?? new Error(`${this.#folder} has unwritten messages`)
    const all = this.#segmentsOf(range)
    // An earlier process may have been unable to record that a sync failed.
    const isOld = range[0] < this.#openedSequence
    const doubtful = all.filter(({ isDoubtful }) => isDoubtful || isOld)
    for (const segment of doubtful) this.#rewrite(segment, range)
    const areNamesSynced = all.every(({ isNameSynced }) => isNameSynced)
    const isCovered = this.#isCovered(range)
    const synced: Range = [Math.max(range[0], this.#openedSequence), all.at(-1)?.endSequence ?? 0]
    return {
      segments: isCovered ? doubtful : [...all],
      folders: [...(areNamesSynced ? [] : [this.#folder]), ...this.#parents],
      end: (): void => {
        for (const segment of all) segment.isNameSynced = true
        this.#parents = []
        if (!isCovered) this.#lastSynced = synced
      },
    }
  }

  /**
   * After a failed sync the kernel marks the pages as clean, so another sync would succeed without
   * writing them. Overwriting the messages with themselves makes their pages dirty again.
   */
  #rewrite(segment: Segment, [from, to]: Range): void {
    const { files } = this.#context.openFiles
    if (files.writevAt === undefined) return
    const { fromByte = 0, fileBytes = 0 } = segment.rangeFrom(from, to)
    const buffer = Buffer.allocUnsafe(Math.min(fileBytes - fromByte, REWRITE_BYTES))
    const descriptor = files.open(segment.file, 'update')
    try {
      for (let at = fromByte, read = 1; at < fileBytes && read > 0; at += read) {
        read = files.read(descriptor, buffer, Math.min(buffer.length, fileBytes - at), at)
        writeFully(files, descriptor, [buffer.subarray(0, read)], read, at)
      }
    } finally {
      files.close(descriptor)
    }
  }

  #isCovered([from, to]: Range): boolean {
    if (from >= this.#lastSynced[0] && to <= this.#lastSynced[1]) return true
    return from >= this.#openedSequence && to <= this.#progress.syncedSequence()
  }

  #segmentsOf([from, to]: Range): Segment[] {
    return this.#segments.list.filter(
      ({ firstSequence, endSequence, isLost }) =>
        endSequence > from && firstSequence < to && !isLost,
    )
  }
}

interface Plan {
  readonly segments: Segment[]
  readonly folders: string[]
  /** Records that all of them are synced. */
  readonly end: () => void
}
