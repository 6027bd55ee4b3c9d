import path from 'node:path'

import {
  type BatchHeader,
  type Clock,
  draftContext,
  RestoredLog,
  type LogFiles,
  type TimeSlicer,
} from '@tsq/broker'

import type { Limits } from '../compaction/due.ts'
import type { BatchSink } from './contents.ts'

/** Small, because a broker scans the last segment of each topic when it opens it. */
export const SEGMENT_BYTES = 8 * 1024 * 1024
/** The write buffer, for all topics together. */
const WAITING_BYTES = 8 * 1024 * 1024

/** The messages of a stream while it is read, with a log for each topic. */
export class RestoredTopics implements BatchSink {
  readonly #folder: string
  readonly #context: ReturnType<typeof draftContext>
  readonly #logs = new Map<number, RestoredLog>()
  /** The logs with buffered batches. */
  readonly #waiting = new Set<RestoredLog>()
  #waitingBytes = 0
  #made = 0

  /** @param folder a scratch folder for the logs. */
  constructor(folder: string, context: { files: LogFiles; clock: Clock; limits?: Limits }) {
    this.#folder = folder
    const maxBytesPerFile = context.limits?.segmentBytes ?? SEGMENT_BYTES
    this.#context = draftContext({ ...context, maxBytesPerFile })
  }

  /** By the epoch of the topic. */
  get logs(): ReadonlyMap<number, RestoredLog> {
    return this.#logs
  }

  /** Whether a topic has messages. */
  has(topic: number): boolean {
    return this.#logs.has(topic)
  }

  take(topic: number, batch: Buffer, header: BatchHeader): void {
    const log = this.log(topic)
    log.add(batch, header)
    this.#waiting.add(log)
    this.#waitingBytes += batch.length
  }

  /** The log of a topic; empty if it has no messages. */
  log(topic: number): RestoredLog {
    let log = this.#logs.get(topic)
    if (log === undefined) {
      this.#made += 1
      log = new RestoredLog(path.join(this.#folder, String(this.#made)), this.#context)
      this.#logs.set(topic, log)
    }
    return log
  }

  drop(topic: number): void {
    const log = this.#logs.get(topic)
    if (log === undefined) return
    this.#logs.delete(topic)
    this.#waiting.delete(log)
    log.discard()
    this.#context.openFiles.files.removeFolderLater(log.folder)
  }

  clear(): void {
    for (const topic of this.#logs.keys()) this.drop(topic)
  }

  /** Flushes the logs if the write buffer is full. @throws file system errors or the abort reason. */
  async relieve(slicer: TimeSlicer): Promise<void> {
    if (this.#waitingBytes < WAITING_BYTES) return
    for (const log of this.#waiting) {
      log.write()
      if (log.isScattered) await log.join(slicer)
      if (slicer.isDue) await slicer.pauseIfDue()
    }
    this.#waiting.clear()
    this.#waitingBytes = 0
  }

  /** Writes everything, with one series in each log. @throws like {@link relieve}. */
  async settle(slicer: TimeSlicer): Promise<void> {
    for (const log of this.#logs.values()) {
      await log.settle(slicer)
      if (slicer.isDue) await slicer.pauseIfDue()
    }
    this.#waiting.clear()
    this.#waitingBytes = 0
  }

  /** Closes all files. */
  close(): void {
    for (const log of this.#logs.values()) log.discard()
    this.#context.retryQueue.close()
  }
}
