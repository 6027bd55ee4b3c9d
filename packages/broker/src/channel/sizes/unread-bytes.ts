import { frameBytesAt } from '@tsq/protocol'

import { BATCH_HEADER_BYTES } from '../../log/batch.ts'
import type { IndexBlock } from '../../log/disk/segment.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import { countUpTo } from '../../base/sorted.ts'
import type { ChannelState } from '../state.ts'
import { NumberQueue } from '../queues.ts'

/** How much work one count may do, in index blocks. */
const BUDGET = 4_096
/** What reading a block costs of that. The read blocks the event loop. */
const READ_COST = 512

/** Knows the messages that do not count. */
interface Uncounted {
  readonly window: Pick<ChannelState['window'], 'droppedAhead'>
  readonly deferral: Pick<ChannelState['deferral'], 'ahead'>
}

/** The messages of an index block that count. */
interface Layout {
  readonly block: IndexBlock
  readonly sequences: number[]
  /** The size of those before each message, and last the size of all. */
  readonly sums: number[]
}

/**
 * The size on disk of the messages that a channel has yet to read, or that a topic has yet to release.
 *
 * The log's index gives the exact size of each block of about 64 kB. A block is read only if the range ends inside it, or if
 * some of its messages do not count: they were removed, or are deferred and so are counted by `WaitingBytes`. The sizes of whole
 * blocks are kept while the range moves. Whatever has not been read yet, or cannot be read, counts as nothing, so the result is
 * never too high.
 */
export class UnreadBytes {
  readonly #log: TopicLog
  readonly #channel: Uncounted | undefined
  /** The end and the size of each whole block from `#start` to `#end`. */
  readonly #blocks = new NumberQueue()
  #start = 0
  #end = 0
  #bytes = 0
  #from = 0
  #version = -1
  /** The layouts that were read last. */
  #layouts: Layout[] = []
  #budget = 0

  /** @param channel undefined if deferred messages count too. */
  constructor(log: TopicLog, channel?: Uncounted) {
    this.#log = log
    this.#channel = channel
  }

  /** No less than any {@link count} from this message on. Reads nothing. */
  upperBound(from: number): number {
    return this.#log.diskBytesBetween(this.#log.indexBlockOf(from)?.firstSequence ?? from, Infinity)
  }

  /** Adds the sizes of whole blocks of the range, end exclusive. Returns false if it ran out of time. */
  measure(from: number, to: number): boolean {
    const log = this.#log
    this.#forgetBelow(from, to)
    for (this.#budget = BUDGET; this.#budget > 0; this.#budget--) {
      const block = this.#end < to ? log.indexBlockOf(this.#end) : undefined
      // The last block on disk may still grow.
      if (
        block === undefined ||
        block.endSequence > to ||
        block.endSequence >= log.segments!.endSequence
      )
        return true
      const bytes = this.#countIn(block, this.#end, to)
      this.#blocks.push(block.endSequence)
      this.#blocks.push(bytes)
      this.#bytes += bytes
      this.#end = block.endSequence
    }
    return false
  }

  count(from: number, to: number): number {
    const last = this.measure(from, to) ? this.#countPart(this.#end, to) : 0
    return this.#countPart(from, Math.min(this.#start, to)) + this.#bytes + last
  }

  /** Like {@link count}, however long it takes. For an operator's request. */
  countAll(from: number, to: number): number {
    while (!this.measure(from, to));
    return this.count(from, to)
  }

  /** The lowest sequence number from which at most `max` bytes remain; a lower one if finding it takes another call. */
  firstWithin(from: number, to: number, max: number): number {
    if (this.upperBound(from) <= max) return from
    let excess = this.count(from, to) - max
    let at = from
    for (let block; excess > 0 && at < to && (block = this.#log.indexBlockOf(at)) !== undefined;) {
      const bytes = this.#countIn(block, at, to)
      if (bytes > excess) {
        const { sequences, sums } = this.#layoutOf(block)
        const passed = countUpTo(sums, sums[countUpTo(sequences, at - 1)]! + excess - 1)
        return Math.max(at, Math.min((sequences[passed - 1] ?? 0) + 1, to))
      }
      excess -= bytes
      at = Math.min(block.endSequence, to)
      if (this.#budget-- <= -BUDGET) break
    }
    return at
  }

  /** Drops the blocks that `from` has reached. Drops all if the range has moved back, or messages have been removed. */
  #forgetBelow(from: number, to: number): void {
    const blocks = this.#blocks
    const version = this.#log.holes.version + (this.#channel?.window.droppedAhead.version ?? 0)
    if (version !== this.#version || from < this.#from) this.#layouts = []
    if (version !== this.#version || from < this.#from || to < this.#end) blocks.clear()
    this.#version = version
    this.#from = from
    while (blocks.length > 0 && this.#start <= from) {
      this.#start = blocks.shift()
      this.#bytes -= blocks.shift()
    }
    if (blocks.length > 0) return
    this.#start = this.#log.indexBlockOf(from)?.endSequence ?? Infinity
    this.#end = this.#start
    this.#bytes = 0
  }

  /** Counts only the first block of the range. */
  #countPart(from: number, to: number): number {
    const block = from < to ? this.#log.indexBlockOf(from) : undefined
    return block === undefined ? 0 : this.#countIn(block, from, to)
  }

  #countIn(block: IndexBlock, from: number, to: number): number {
    const { firstSequence: first, endSequence: end } = block
    const skipped = Math.min(
      this.#log.holes.recorded.nextFrom(first),
      this.#channel?.window.droppedAhead.nextFrom(first) ?? Infinity,
      this.#channel?.deferral.ahead.next(first) ?? Infinity,
    )
    if (from <= first && to >= end && skipped >= end) return block.toByte - block.fromByte
    const { sequences, sums } = this.#layoutOf(block)
    return sums[countUpTo(sequences, to - 1)]! - sums[countUpTo(sequences, from - 1)]!
  }

  #layoutOf(block: IndexBlock): Layout {
    const known = this.#layouts.find(
      (one) => one.block.firstSequence === block.firstSequence && one.block.toByte === block.toByte,
    )
    const layout = known ?? this.#read(block)
    // Enough for both ends of the range, and for the block in which dropping stops.
    this.#layouts = [layout, ...this.#layouts.filter((one) => one !== layout)].slice(0, 3)
    return layout
  }

  #read(block: IndexBlock): Layout {
    const layout: Layout = { block, sequences: [], sums: [0] }
    const dropped = this.#channel?.window.droppedAhead
    this.#budget -= READ_COST
    try {
      const scanner = this.#log.scanFrom(block.firstSequence, block.endSequence)
      while (scanner?.next() === true) {
        const { firstSequence, count, dueMs } = scanner.header
        if (dueMs !== 0 && this.#channel !== undefined) continue
        const frames = scanner.frames()
        for (let i = 0, at = 0; i < count; i++, at += frameBytesAt(frames, at)) {
          const sequence = firstSequence + i
          if (!this.#log.exists(sequence) || (dropped?.skip(sequence) ?? sequence) !== sequence)
            continue
          layout.sequences.push(sequence)
          // A batch needs its header until its last message has left. If the first one counted it,
          // the size would rise when compaction cuts off the beginning of a batch.
          const headerBytes = i === count - 1 ? BATCH_HEADER_BYTES : 0
          layout.sums.push(layout.sums.at(-1)! + frameBytesAt(frames, at) + headerBytes)
        }
      }
    } catch {
      // The error is reported when these messages are delivered.
    }
    return layout
  }
}
