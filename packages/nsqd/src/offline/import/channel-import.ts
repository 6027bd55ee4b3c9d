import { doAll, FrameEncoder, PlainEncoder, SequenceSet, UnsettledMessages } from '@tsq/broker'

/** A checkpoint that lists more messages is written in the compact format, which the first releases cannot read. */
const MAX_PLAIN_MESSAGES = 100_000

/**
 * Collects the messages of the new log that one channel has not finished, and makes its checkpoint.
 *
 * NSQ delivers from memory and disk in turns, so a channel that lags can have gaps all through its
 * backlog. The messages before the last gap are stored as held ones. Those cost a bit each, here and
 * in the broker, where an unsettled message would cost a row of a table.
 */
export class ChannelImport {
  count = 0
  readonly #delivered = new UnsettledMessages()
  readonly #held = new SequenceSet()
  /** The latest range of undelivered messages without a gap, end exclusive. */
  #from = 0
  #to = 0

  /** @param sequence larger than all before. */
  add(sequence: number, attempts: number): void {
    this.count += 1
    if (attempts > 0) {
      this.#delivered.push(sequence, 0, attempts)
      return
    }
    this.#continueAt(sequence)
    this.#to += 1
  }

  #continueAt(sequence: number): void {
    if (sequence === this.#to) return
    this.#held.addRange(this.#from, this.#to)
    this.#from = sequence
    this.#to = sequence
  }

  /** @param topicStart the first message that the topic had not given to its channels. */
  encode(topicStart: number, isPaused: boolean): readonly Uint8Array[] {
    this.#continueAt(topicStart)
    const position = { cursor: this.#from, absorbed: topicStart, isPaused, epoch: 0 }
    const { length, sequence, attempts } = this.#delivered
    const Encoder = length + this.#held.count > MAX_PLAIN_MESSAGES ? FrameEncoder : PlainEncoder
    const encoder = new Encoder(position, [])
    for (let i = 0; i < length; i++) encoder.add(sequence[i]!, 0, attempts[i]!, true)
    return doAll(encoder.finish(this.#held.ranges()))
  }
}
