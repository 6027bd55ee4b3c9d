import type { LogContext } from '../log/context.ts'
import type { LogFiles } from '../log/files.ts'
import type { Segment } from '../log/disk/segment.ts'
import type { TimeSlicer } from '../time/time-slicer.ts'
import { SegmentWriter } from './segment-writer.ts'
import { SegmentIterator } from './segment-iterator.ts'

/** How much is copied before it is written. */
const WRITE_BYTES = 512 * 1024

export interface BackfillOptions {
  /** The folder of the log. */
  readonly folder: string
  /** A folder for incomplete files, on the same file system. */
  readonly scratch: string
  /** Whether what is added must survive a power cut. Otherwise the caller syncs it later. */
  readonly sync: boolean
}

/**
 * Merges segments from elsewhere into a log, adding only the messages that it lacks. A segment that fits between the
 * log's own is moved without being read.
 *
 * A crash at any moment leaves a valid log, on which the merge can be repeated.
 */
export class Backfill {
  readonly #segments: Segment[]
  readonly #options: BackfillOptions
  readonly #context: LogContext
  readonly #files: LogFiles
  readonly #slicer: TimeSlicer

  /** @param segments of the log, ascending. They are kept up to date. */
  constructor(
    segments: Segment[],
    options: BackfillOptions,
    context: LogContext,
    slicer: TimeSlicer,
  ) {
    this.#segments = segments
    this.#options = options
    this.#files = context.openFiles.files
    // A segment that is extended keeps its name, so it must not be split.
    this.#context = { ...context, options: { ...context.options, maxBytesPerFile: Infinity } }
    this.#slicer = slicer
  }

  /**
   * Adds the messages of a segment, whose files are moved or deleted.
   *
   * @throws file system errors, or the slicer's stop reason.
   */
  async add(added: Segment): Promise<void> {
    const { firstSequence, endSequence } = added
    const known = this.#segments.filter(
      (segment) => segment.firstSequence < endSequence && segment.endSequence > firstSequence,
    )
    if (known.length === 0) {
      await this.#take(added)
      return
    }
    let at = firstSequence
    for (const segment of known) {
      if (at < segment.firstSequence) await this.#join([added], at, segment.firstSequence)
      if (await this.#lacksSome(segment, added)) {
        await this.#join([segment, added], segment.firstSequence, segment.endSequence)
        this.#dropReplaced(segment)
      } else if (this.#options.sync) {
        // A crashed process may have written it without syncing.
        await this.#sync(segment)
      }
      at = segment.endSequence
    }
    if (at < endSequence) await this.#join([added], at, endSequence)
    this.#files.remove(added.file)
    this.#files.remove(added.indexFile)
  }

  /** Whether `added` has messages within the range of `segment` that `segment` lacks. */
  #lacksSome(segment: Segment, added: Segment): Promise<boolean> {
    const from = Math.max(segment.firstSequence, added.firstSequence)
    return this.#iterate([segment, added], from, async ([known, more]) => {
      while (more!.sequence < segment.endSequence) {
        known!.skipTo(more!.sequence)
        if (known!.sequence > more!.sequence) return true
        more!.skipTo(known!.batchEnd)
        if (this.#slicer.isDue) await this.#slicer.pauseIfDue()
      }
      return false
    })
  }

  /** Makes one segment of the log from the messages `from`…`to` (exclusive) that any of the sources has. */
  async #join(sources: readonly Segment[], from: number, to: number): Promise<void> {
    const writer = new SegmentWriter(this.#options.scratch, this.#context)
    await this.#iterate(sources, from, async (iterators) => {
      try {
        for (;;) {
          const next = iterators.reduce((a, b) => (b.sequence < a.sequence ? b : a))
          if (next.sequence >= to) break
          writer.add(next.take(to))
          for (const iterator of iterators) iterator.skipTo(writer.endSequence)
          if (writer.pendingBytes >= WRITE_BYTES) writer.write()
          if (this.#slicer.isDue) await this.#slicer.pauseIfDue()
        }
        writer.close()
      } finally {
        writer.discard()
      }
    })
    for (const segment of writer.segments) await this.#take(segment)
  }

  async #sync({ file }: Segment): Promise<void> {
    await syncFile(this.#files, file)
    this.#files.syncFolder(this.#options.folder)
  }

  /** Its replacement has the same file name and overwrote it, unless its first messages were damaged. */
  #dropReplaced(segment: Segment): void {
    const at = this.#segments.indexOf(segment)
    if (at === -1) return
    this.#segments.splice(at, 1)
    this.#files.remove(segment.indexFile)
    this.#files.remove(segment.file)
  }

  /** Reads segments side by side, from the same message on. */
  async #iterate<T>(
    segments: readonly Segment[],
    from: number,
    read: (iterators: readonly SegmentIterator[]) => Promise<T>,
  ): Promise<T> {
    const iterators: SegmentIterator[] = []
    try {
      for (const segment of segments) {
        const iterator = new SegmentIterator(this.#files, segment, from)
        iterators.push(iterator)
        iterator.skipTo(from)
      }
      return await read(iterators)
    } finally {
      for (const iterator of iterators) iterator.close()
    }
  }

  /** Moves a segment into the log. It replaces the one with the same first message. */
  async #take(segment: Segment): Promise<void> {
    if (this.#options.sync) await syncFile(this.#files, segment.file)
    segment.moveTo(this.#files, this.#options.folder)
    if (this.#options.sync) this.#files.syncFolder(this.#options.folder)
    const at = this.#segments.findIndex((other) => other.firstSequence >= segment.firstSequence)
    const isKnown = this.#segments[at]?.firstSequence === segment.firstSequence
    this.#segments.splice(at === -1 ? this.#segments.length : at, isKnown ? 1 : 0, segment)
  }
}

async function syncFile(files: LogFiles, file: string): Promise<void> {
  const descriptor = files.open(file, 'read')
  try {
    await new Promise<void>((resolve, reject) => {
      files.syncLater(descriptor, (error) => (error === null ? resolve() : reject(error)))
    })
  } finally {
    files.close(descriptor)
  }
}
