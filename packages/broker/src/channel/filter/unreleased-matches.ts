import { frameBytesAt } from '@tsq/protocol'

import type { FoundFrame } from '../../log/reading/found-frame.ts'
import { LogReader } from '../../log/reading/log-reader.ts'
import type { TopicLog } from '../../log/topic-log.ts'

/** When a message is cancelled, the block of this many around it is counted again. */
const BLOCK_MESSAGES = 4_096
/** How much one call reads, apart from the messages that were published since the last. */
const BUDGET_BYTES = 1024 * 1024

interface Block {
  readonly from: number
  to: number
  /** How many messages the log had there when they were read. */
  stored: number
  messages: number
  bytes: number
}

/** Counts the messages of a paused topic that a channel's filter will let through, for `max_depth`. */
export class UnreleasedMatches {
  readonly #log: TopicLog
  readonly #matches: (frame: FoundFrame) => boolean
  #blocks: Block[] = []
  #lastEnd = Infinity

  constructor(log: TopicLog, matches: (frame: FoundFrame) => boolean) {
    this.#log = log
    this.#matches = matches
  }

  /** The result is never too high. It is too low until repeated calls have read all messages. */
  count(from: number): { messages: number; bytes: number } {
    const log = this.#log
    const end = log.committedSequence
    const valid = this.#blocks.filter(
      (one) => one.from >= from && one.stored === log.countBetween(one.from, one.to),
    )
    const reader = new LogReader(log)
    let freeReads = end - this.#lastEnd
    let budget = BUDGET_BYTES
    const readUpTo = (to: number): void => {
      let at = this.#blocks.at(-1)?.to ?? from
      while (at < to && budget > 0) {
        const found = reader.find(at)
        if (found.kind === 'gap' && (found.error !== undefined || reader.isSpent)) return
        const block = this.#blockAt(at)
        at = block.to = found.kind === 'gap' ? Math.min(found.next, to) : at + 1
        block.stored = log.countBetween(block.from, at)
        if (found.kind === 'gap') continue
        const bytes = frameBytesAt(found.bytes, found.start)
        if (--freeReads < 0) budget -= bytes
        if (!this.#matches(found)) continue
        block.messages += 1
        block.bytes += bytes
      }
    }
    this.#blocks = []
    for (const block of valid) {
      readUpTo(block.from)
      reader.resetScanner()
      this.#blocks.push(block)
    }
    readUpTo(end)
    this.#lastEnd = end
    return {
      messages: this.#blocks.reduce((sum, one) => sum + one.messages, 0),
      bytes: this.#blocks.reduce((sum, one) => sum + one.bytes, 0),
    }
  }

  #blockAt(sequence: number): Block {
    if ((this.#blocks.at(-1)?.stored ?? Infinity) >= BLOCK_MESSAGES)
      this.#blocks.push({ from: sequence, to: sequence, stored: 0, messages: 0, bytes: 0 })
    return this.#blocks.at(-1)!
  }
}
