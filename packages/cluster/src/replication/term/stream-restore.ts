import assert from 'node:assert/strict'

import type { PreparedIds } from '@tsq/broker'

import { StreamIndex } from '../stream/stream-index.ts'
import { type ReadingWatcher, type ReadLog, StreamReader } from '../reading/reader.ts'
import type { ReadTopics } from '../reading/read-topics.ts'
import type { Claim } from './claim.ts'
import type { StreamContext } from './stream-term.ts'
import type { FetchedRecord } from '../reading/record-fetcher.ts'

/** Restores a whole stream to a data path, and builds the index that `StreamTerm.begin` needs. */
export class StreamRestore {
  readonly folder: string
  /** The key of the stream, if it is a shard's. */
  readonly key: string | undefined = undefined
  /** After {@link complete}: the ids that were prepared while reading ahead, by the epoch of their topic. */
  readonly preparedIds = new Map<number, PreparedIds>()
  /** Called with each record that is read. */
  protected onRead: ((record: FetchedRecord) => void) | undefined
  readonly #context: StreamContext
  readonly #streamName: string
  readonly #signal: AbortSignal
  #reader: StreamReader
  #streamIndex: StreamIndex
  /** The chain of reads, which run one after the other. No read runs after one has failed. */
  #reading: Promise<void> = Promise.resolve()

  constructor(context: StreamContext, streamName: string, folder: string, signal: AbortSignal) {
    this.folder = folder
    this.#context = context
    this.#streamName = streamName
    this.#signal = signal
    this.#streamIndex = this.#newIndex()
    this.#reader = this.#newReader()
  }

  #newIndex(): StreamIndex {
    return new StreamIndex(this.#context.limits?.purgeRangeBytes)
  }

  #newReader(): StreamReader {
    const watcher: ReadingWatcher = {
      read: (record) => {
        this.#streamIndex.add(record.number, record.bytes)
        this.onRead?.(record)
      },
      clear: () => (this.#streamIndex = this.#newIndex()),
      end: () => {
        for (const { epoch, log } of this.#reader.logs) {
          if (log.ids !== undefined) this.preparedIds.set(epoch, log.ids)
        }
      },
    }
    return new StreamReader(this.#streamName, this.#context, watcher, this.#signal)
  }

  protected get draft(): Pick<StreamReader, 'scratch' | 'logs'> {
    return this.#reader
  }

  get readBytes(): number {
    return this.#reader.bytes
  }

  /** The size of what was read ahead. */
  get diskBytes(): number {
    return this.#reader.logs.reduce((sum, { log }) => sum + log.bytes, 0)
  }

  /** Set while reading waits for a request to NATS that has failed. */
  get readFailure(): string | undefined {
    return this.#reader.failure
  }

  /** Set while NATS returns no records at all. */
  get pageFailure(): string | undefined {
    return this.#reader.pageFailure
  }

  get hasLostRecords(): boolean {
    return this.#reader.lost.length > 0
  }

  /**
   * Reads the records below `end` while another node still owns the stream.
   *
   * @param tend works on the logs after this read, and before the next read begins.
   */
  protected readThen(
    end: number,
    tend: (logs: readonly ReadLog[], streamIndex: StreamIndex) => Promise<void>,
  ): Promise<void> {
    this.#reading = this.#reading.then(async () => {
      await this.#reader.readAhead(this.folder, end)
      return tend(this.#reader.logs, this.#streamIndex)
    })
    return this.#reading
  }

  /**
   * Reads the remaining records that precede the claim, and reports any that NATS has lost.
   *
   * @throws what the file system reports, or the abort reason.
   */
  async complete(claim: Claim): Promise<StreamIndex> {
    await this.#readRest(claim, (number) => this.#reader.readInto(this.folder, number))
    return this.#streamIndex
  }

  /** Like {@link complete}, but the caller writes the topics, and then calls {@link close}. */
  async readTopics(claim: Claim): Promise<{ streamIndex: StreamIndex; read: ReadTopics }> {
    const read = await this.#readRest(claim, (number) =>
      this.#reader.readTopics(this.folder, number),
    )
    return { streamIndex: this.#streamIndex, read }
  }

  async #readRest<T>(
    { streamName, number, record }: Claim,
    read: (end: number) => Promise<T>,
  ): Promise<T> {
    assert(streamName === this.#streamName, `stream ${this.#streamName} has not been claimed`)
    await this.#checkReadAhead()
    const result = await read(number)
    this.#reader.reportLost(this.#context.metrics, this.key)
    this.#streamIndex.add(number, record)
    return result
  }

  /**
   * Discards what was read ahead, so that the whole stream is read again, if reading ahead has
   * failed or missed records, or if its files are no longer complete.
   */
  async #checkReadAhead(): Promise<void> {
    try {
      await this.#reading
      if (this.hasLostRecords) throw new Error('NATS lacked some records')
      for (const { log } of this.#reader.logs) log.checkFiles()
    } catch (error) {
      this.#signal.throwIfAborted()
      const { logger, role = 'replica stream' } = this.#context
      logger.warn(
        `reading all of ${role} ${this.#streamName} again, because its copy is unusable - ${(error as Error).message}`,
      )
      this.#reader.close()
      this.#reader = this.#newReader()
      this.#streamIndex = this.#newIndex()
      this.#reading = Promise.resolve()
    }
  }

  /** After {@link close}: frees the disk space now, rather than in the background. */
  removeReadAhead(): void {
    this.#reader.removeFiles()
  }

  /**
   * Removes what was read ahead and not used. A completed folder stays.
   *
   * @param mayRemove is called once no read is running, and can prevent the removal.
   */
  close(mayRemove: () => boolean = () => true): void {
    const discard = (): void => {
      if (mayRemove()) this.#reader.close()
    }
    this.#reading.then(discard, discard)
  }
}
