import path from 'node:path'

import { CREATING_PREFIX, type LogFiles, type RestoredLog, TimeSlicer } from '@tsq/broker'

import type { Limits } from '../compaction/due.ts'
import type { ReplicationMetrics } from '../metrics.ts'
import { Contents, type TopicContents } from './contents.ts'
import { type FetchedRecord, RecordFetcher, type FetcherContext } from './record-fetcher.ts'
import { RestoredTopics } from './restored-topics.ts'
import { completeTopics, ReadTopics } from './read-topics.ts'

/** Within the scratch folder: the data path that is being assembled. */
export const DRAFT_FOLDER = 'whole'

export interface ReaderContext extends FetcherContext {
  readonly files: LogFiles
  readonly role?: 'shard'
  readonly limits?: Limits
}

/** The messages of one topic, as far as they have been read. */
export interface ReadLog {
  readonly epoch: number
  /** Undefined until the topic's state has been read. */
  readonly name: string | undefined
  readonly log: RestoredLog
  readonly contents: TopicContents | undefined
}

/** Observes the records that are read, for example to index them. */
export interface ReadingWatcher {
  /** Called in record order. */
  read(record: FetchedRecord): void
  /** Called when reading restarts from the first remaining record. */
  clear(): void
  /** Called after the last record and before any topic is changed. Throwing cancels the changes. */
  end?(contents: Contents): void
}

/** What has been read so far. */
interface Progress {
  readonly scratch: string
  readonly topics: RestoredTopics
  readonly contents: Contents
  readonly slicer: TimeSlicer
  /** The number of the next record. */
  next: number
}

/**
 * Restores a stream to topics on disk. A read can be aborted at any time, and its partial files are
 * then removed in the background.
 *
 * The methods retry NATS without a timeout. They throw {@link StreamGone}, file system errors or
 * the abort reason.
 */
export class StreamReader {
  readonly #streamName: string
  readonly #context: ReaderContext
  readonly #watcher: ReadingWatcher
  readonly #signal: AbortSignal
  readonly #fetcher: RecordFetcher
  #progress: Progress | undefined

  constructor(
    streamName: string,
    context: ReaderContext,
    watcher: ReadingWatcher,
    signal: AbortSignal,
  ) {
    this.#streamName = streamName
    this.#context = context
    this.#watcher = watcher
    this.#signal = signal
    this.#fetcher = new RecordFetcher(context, streamName, signal)
  }

  /** Bytes read so far. */
  get bytes(): number {
    return this.#fetcher.bytes
  }

  /** Set while reading waits for a request that has failed. */
  get failure(): string | undefined {
    return this.#fetcher.failure
  }

  /** See {@link RecordFetcher.pageFailure}. */
  get pageFailure(): string | undefined {
    return this.#fetcher.pageFailure
  }

  /** Ranges of records (end exclusive) that were not purged but are missing from every server. */
  get lost(): readonly (readonly [from: number, to: number])[] {
    return this.#fetcher.lost.ranges()
  }

  /**
   * Logs and counts {@link lost}. Returns whether any records are lost.
   *
   * @param key of the stream, if it is a shard's.
   */
  reportLost(metrics: Pick<ReplicationMetrics, 'addLoss'>, key?: string): boolean {
    const { role = 'replica stream' } = this.#context
    for (const [from, to] of this.lost) {
      const what = `records ${from}-${to - 1} of ${role} ${this.#streamName}`
      metrics.addLoss({
        what: `NATS has lost ${what}`,
        stream: this.#streamName,
        records: to - from,
        ...(key !== undefined && { upTo: { key, record: to - 1 } }),
      })
      this.#context.logger?.error(`${what} are lost`, { about: 'loss' })
    }
    return this.lost.length > 0
  }

  /**
   * Reads the records below `end` now, so that {@link readInto} has less to do. Either {@link
   * readInto} or {@link close} must follow.
   */
  async readAhead(folder: string, end: number): Promise<void> {
    const progress = this.#begin(path.dirname(folder), 1)
    await this.#readUpTo(progress, end)
    await progress.topics.settle(progress.slicer)
  }

  /** What has been read and not yet used. */
  get logs(): ReadLog[] {
    if (this.#progress === undefined) return []
    const { topics, contents } = this.#progress
    return Array.from(topics.logs, ([epoch, log]) => ({
      epoch,
      name: contents.topics.get(epoch)?.state?.name,
      log,
      contents: contents.topics.get(epoch),
    }))
  }

  /** The parent of the folders of {@link logs}; undefined before the first read. */
  get scratch(): string | undefined {
    return this.#progress?.scratch
  }

  /**
   * Creates a data path with all topics of the stream, which a broker can open as after a restart.
   *
   * @param folder the data path. An existing folder is replaced only once the new one is complete.
   * @param end the record to stop at, exclusive.
   */
  async readInto(folder: string, end: number): Promise<void> {
    const { files } = this.#context
    await this.#read(path.dirname(folder), 1, end, async (contents, topics, slicer, scratch) => {
      const whole = path.join(scratch, DRAFT_FOLDER)
      const read = new ReadTopics(path.join(whole, 'topics'), contents, topics, this.#context)
      for (const name of read.epochs.keys()) await read.write(name, slicer)
      if (files.list(folder).length > 0) files.rename(folder, path.join(scratch, 'old'))
      files.rename(whole, folder)
    })
  }

  /** Like {@link readInto} for a new data path, but the caller writes the topics. {@link close} must follow. */
  async readTopics(folder: string, end: number): Promise<ReadTopics> {
    const progress = this.#begin(path.dirname(folder), 1)
    const { contents, topics } = progress
    try {
      await this.#readUpTo(progress, end)
      this.#signal.throwIfAborted()
      this.#watcher.end?.(contents)
      return new ReadTopics(path.join(folder, 'topics'), contents, topics, this.#context)
    } catch (error) {
      this.close()
      throw error
    }
  }

  /**
   * Restores what the topics of a data path have lost in a power cut. The topics must be closed.
   *
   * @param folder the data path.
   * @param from the first record that the data path may lack.
   * @param end the record to stop at, exclusive.
   * @returns the problems found in the topics.
   */
  complete(folder: string, from: number, end: number): Promise<readonly string[]> {
    const { files } = this.#context
    const root = path.join(folder, 'topics')
    return this.#read(root, from, end, (contents, topics, slicer) =>
      completeTopics(root, contents, topics, files, slicer),
    )
  }

  /** @param parent where the scratch folder is created. */
  async #read<T>(
    parent: string,
    from: number,
    end: number,
    use: (
      contents: Contents,
      topics: RestoredTopics,
      slicer: TimeSlicer,
      scratch: string,
    ) => Promise<T>,
  ): Promise<T> {
    const progress = this.#begin(parent, from)
    const { contents, topics, slicer, scratch } = progress
    try {
      await this.#readUpTo(progress, end)
      this.#watcher.end?.(contents)
      return await use(contents, topics, slicer, scratch)
    } finally {
      this.close()
    }
  }

  #begin(parent: string, next: number): Progress {
    if (this.#progress !== undefined) return this.#progress
    const scratch = this.#unusedFolder(parent)
    const topics = new RestoredTopics(scratch, this.#context)
    const slicer = new TimeSlicer(this.#context.clock, this.#signal)
    return (this.#progress = { scratch, topics, contents: new Contents(topics), slicer, next })
  }

  async #readUpTo(progress: Progress, end: number): Promise<void> {
    const { contents, topics, slicer, scratch } = progress
    // Create this folder first, because the logs may fill the disk.
    this.#context.files.makeFolder(path.join(scratch, DRAFT_FOLDER, 'topics'))
    for await (const found of this.#fetcher.read(progress.next, end)) {
      if (found === 'restart') {
        contents.clear()
        this.#watcher.clear()
        continue
      }
      contents.take(found.number, found.record)
      this.#watcher.read(found)
      await topics.relieve(slicer)
      if (slicer.isDue) await slicer.pauseIfDue()
    }
    progress.next = Math.max(progress.next, end)
  }

  /** Removes what was read and not used. No read may be running. */
  close(): void {
    if (this.#progress === undefined) return
    this.#progress.topics.close()
    this.#context.files.removeFolderLater(this.#progress.scratch)
    this.#progress = undefined
  }

  /**
   * Deletes what was read, synchronously, even while an aborted read is still running. {@link
   * close} must follow.
   */
  removeFiles(): void {
    if (this.#progress === undefined) return
    try {
      this.#progress.topics.close()
      this.#context.files.removeFolder(this.#progress.scratch)
    } catch {
      // `close` tries the removal again.
    }
  }

  /**
   * Chooses a scratch folder whose name is not in use, since the deletion of an earlier attempt's
   * folder may still be in progress.
   */
  #unusedFolder(parent: string): string {
    const used = this.#context.files.list(parent)
    let number = 0
    while (used.includes(`${CREATING_PREFIX}${this.#streamName}-${number}`)) number += 1
    return path.join(parent, `${CREATING_PREFIX}${this.#streamName}-${number}`)
  }
}
