import { emptyBatchHeader, Holes, readBatchHeader, type TimeSlicer } from '@tsq/broker'

import { LIMITS } from './due.ts'
import type { ReplicationSource, SourceTopic, EntrySink } from './source.ts'
import type { Messages } from './stream-index.ts'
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
        this.#outgoing.add(ENTRY.batch, epoch, [batch])
        this.#waitingBytes += batch.length
        this.sentBytes += batch.length
      }
      for (const [first, end] of unreadIn(topic, read, start, at)) {
        unread.push({ from: first, to: end, bytes: each * (end - first) })
      }
      if (this.#waitingBytes >= copiedBytes) await this.settled()
      else await this.#slicer.pauseIfDue()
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

/** The first message from `from` on that is pending, or `to`. */
function firstPending(topic: SourceTopic, from: number, to: number): number {
  if (from === to || !topic.hasPending(from, to)) return to
  let first = from
  let end = to
  while (end - first > 1) {
    const middle = Math.floor((first + end) / 2)
    if (topic.hasPending(first, middle)) end = middle
    else first = middle
  }
  return first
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
