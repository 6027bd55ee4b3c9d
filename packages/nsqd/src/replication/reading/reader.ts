import path from 'node:path'

import { HALF_MADE, type LogFiles, TimeSlicer } from '@tsq/broker'

import { Contents } from './contents.ts'
import { type FedRecord, Feed, type FeedWorld } from './feed.ts'
import { RestoredTopics } from './restored-topics.ts'
import { completeTopics, makeTopics } from './read-topics.ts'

export interface ReaderWorld extends FeedWorld {
  readonly files: LogFiles
}

/** Sees what is read, to know where everything stands. */
export interface ReadingWatcher {
  /** Records come in their order. */
  read(record: FedRecord): void
  /** All is read anew, from the first record that is left. */
  clear(): void
  /** All records are read and no topic has been changed yet. Throwing prevents that. */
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
 * Reads a stream into topics on disk. It can be stopped at any moment; what is then left of it is removed in the background.
 *
 * The methods throw {@link StreamGone}, what the file system reports, or the reason to stop. They wait for NATS until then.
 */
export class StreamReader {
  readonly #home: string
  readonly #world: ReaderWorld
  readonly #watcher: ReadingWatcher
  readonly #signal: AbortSignal
  readonly #feed: Feed
  #progress: Progress | undefined

  constructor(home: string, world: ReaderWorld, watcher: ReadingWatcher, signal: AbortSignal) {
    this.#home = home
    this.#world = world
    this.#watcher = watcher
    this.#signal = signal
    this.#feed = new Feed(world, home, signal)
  }

  /** How much has been read. */
  get bytes(): number {
    return this.#feed.bytes
  }

  /** Numbers of records that no server has any more, though nobody purged them; ends are exclusive. */
  get lost(): readonly (readonly [from: number, to: number])[] {
    return this.#feed.lost.ranges()
  }

  /** Logs and counts {@link lost}. Returns whether there are any. */
  reportLost(metrics: { lostRecords: number }): boolean {
    for (const [from, to] of this.lost) {
      metrics.lostRecords += to - from
      this.#world.note?.(
        'error',
        `records ${from}-${to - 1} of replica stream ${this.#home} are lost`,
      )
    }
    return this.lost.length > 0
  }

  /** Reads the records below `end` now, so that {@link readInto} has less to do. Without that call, {@link close} must follow. */
  async readAhead(folder: string, end: number): Promise<void> {
    await this.#readUpTo(this.#begin(path.dirname(folder), 1), end)
  }

  /**
   * Makes a data path with all topics of the stream, which a broker opens as after a restart.
   *
   * @param folder of the data path. Replaced once the new one is whole.
   * @param end the number behind the last record.
   */
  async readInto(folder: string, end: number): Promise<void> {
    const { files } = this.#world
    await this.#read(path.dirname(folder), 1, end, async (contents, topics, slicer, scratch) => {
      const whole = path.join(scratch, 'whole')
      await makeTopics(path.join(whole, 'topics'), contents, topics, files, slicer)
      if (files.list(folder).length > 0) files.rename(folder, path.join(scratch, 'old'))
      files.rename(whole, folder)
    })
  }

  /**
   * Adds to the topics of a data path what a power cut took from them. They must not be open.
   *
   * @param folder of the data path.
   * @param from the first record that it may not have.
   * @param end the number behind the last record.
   * @returns what was wrong with the topics.
   */
  complete(folder: string, from: number, end: number): Promise<readonly string[]> {
    const { files } = this.#world
    const root = path.join(folder, 'topics')
    return this.#read(root, from, end, (contents, topics, slicer) =>
      completeTopics(root, contents, topics, files, slicer),
    )
  }

  /** @param parent where a folder is made for what is not whole yet. */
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
    const topics = new RestoredTopics(scratch, this.#world)
    const slicer = new TimeSlicer(this.#world.clock, this.#signal)
    return (this.#progress = { scratch, topics, contents: new Contents(topics), slicer, next })
  }

  async #readUpTo(progress: Progress, end: number): Promise<void> {
    const { contents, topics, slicer, scratch } = progress
    // Now, since the logs may leave the disk no room for a folder.
    this.#world.files.makeFolder(path.join(scratch, 'whole', 'topics'))
    for await (const found of this.#feed.read(progress.next, end)) {
      if (found === 'anew') {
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
    this.#world.files.removeFolderLater(this.#progress.scratch)
    this.#progress = undefined
  }

  /** What is left of an earlier try may still be on its way out. */
  #unusedFolder(parent: string): string {
    const used = this.#world.files.list(parent)
    let number = 0
    while (used.includes(`${HALF_MADE}${this.#home}-${number}`)) number += 1
    return path.join(parent, `${HALF_MADE}${this.#home}-${number}`)
  }
}
