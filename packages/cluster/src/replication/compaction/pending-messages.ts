import {
  BATCH_HEADER_BYTES,
  emptyBatchHeader,
  Holes,
  readBatchHeader,
  type TimeSlicer,
  writeBatchHeader,
} from '@tsq/broker'

import { LIMITS } from './due.ts'
import { firstPending, type PendingRun, pendingRuns } from './pending-runs.ts'
import type { ReplicationSource, SourceTopic, EntrySink } from '../stream/source.ts'
import type { Messages } from '../stream/stream-index.ts'
import { ENTRY } from '../record/record.ts'

/** Copies pending messages from the local log to the stream. */
export class PendingMessages {
  sentBytes = 0
  readonly #source: ReplicationSource
  readonly #outgoing: EntrySink
  readonly #slicer: TimeSlicer
  readonly #limits: Pick<typeof LIMITS, 'copiedBytes' | 'gapBytes'>
  /** Bytes sent since the last wait for acknowledgements. */
  #waitingBytes = 0
  readonly #header = emptyBatchHeader()

  constructor(
    source: ReplicationSource,
    outgoing: EntrySink,
    slicer: TimeSlicer,
    limits: Pick<typeof LIMITS, 'copiedBytes' | 'gapBytes'> = LIMITS,
  ) {
    this.#source = source
    this.#outgoing = outgoing
    this.#slicer = slicer
    this.#limits = limits
  }

  /**
   * Pauses regularly, so that new publishes are not starved.
   *
   * @returns the messages that are pending but unreadable in the local log.
   * @throws {StreamLost}
   */
  async send(epoch: number, { from, to, bytes }: Messages): Promise<readonly Messages[]> {
    const { copiedBytes, gapBytes } = this.#limits
    const each = bytes / (to - from)
    const limit = Math.ceil(copiedBytes / each)
    const gap = Math.floor(gapBytes / each)
    const unread: Messages[] = []
    let at = from
    for (;;) {
      const topic = this.#source.find(epoch)
      const start = topic === undefined ? to : firstPending(topic, at, to)
      if (topic === undefined || start === to) return unread
      at = endOfPending(topic, start, Math.min(start + limit, to), gap)
      const read = new Holes()
      for (const batch of topic.batches(start, at)) {
        readBatchHeader(batch, 0, this.#header)
        const { firstSequence, count } = this.#header
        read.add(firstSequence, firstSequence + count)
        if (firstSequence >= topic.pendingFrom) this.#add(epoch, [batch])
        else for (const run of pendingRuns(topic, batch)) this.#addRun(epoch, batch, run)
      }
      for (const [first, end] of unreadIn(topic, read, start, at)) {
        unread.push({ from: first, to: end, bytes: each * (end - first) })
      }
      if (this.#waitingBytes >= copiedBytes) await this.settled()
      else await this.#slicer.pauseIfDue()
    }
  }

  #addRun(epoch: number, batch: Buffer, { from, to, start, end }: PendingRun): void {
    const header = Buffer.allocUnsafe(BATCH_HEADER_BYTES)
    const frames = batch.subarray(start, end)
    const batched = { ...this.#header, firstSequence: from, count: to - from }
    writeBatchHeader(header, 0, frames, batched, 0)
    this.#add(epoch, [header, frames])
  }

  #add(epoch: number, parts: readonly Buffer[]): void {
    this.#outgoing.add(ENTRY.batch, epoch, parts)
    for (const { length } of parts) {
      this.#waitingBytes += length
      this.sentBytes += length
    }
  }

  /** Waits until everything queued so far is acknowledged. @throws {StreamLost} */
  async settled(): Promise<void> {
    await this.#outgoing.settled()
    this.#waitingBytes = 0
    await this.#slicer.pauseIfDue()
  }
}

/** The pending messages in `from`…`to` (exclusive) that were not read. Modifies `read`. */
function* unreadIn(
  topic: SourceTopic,
  read: Holes,
  from: number,
  to: number,
): Iterable<readonly [from: number, to: number]> {
  if (read.countIn(from, to) === to - from) return
  for (const [start, end] of topic.holes) read.add(start, end)
  for (const [start, end] of read.outside(from, to))
    if (topic.hasPending(start, end)) yield [start, end]
}

/** The end of the run of pending messages that starts at `from`. The run may skip up to `gap` finished messages at a time. */
function endOfPending(topic: SourceTopic, from: number, to: number, gap: number): number {
  let end = from + 1
  for (;;) {
    const limit = Math.min(end + gap + 1, to)
    const next = firstPending(topic, end, limit)
    if (next === limit) return end
    end = next + 1
  }
}
