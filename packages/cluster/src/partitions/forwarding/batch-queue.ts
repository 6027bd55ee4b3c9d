// Hot: chooses the batch of every forwarded message.

import { type Clock, PublishFailure } from '@tsq/broker'

import { BatchReader, BatchWriter, KIND } from './batch.ts'
import type { BatchBuffers } from './batch-buffers.ts'
import type { Probes } from './probes.ts'
import type { Sender } from './sender.ts'

/** While more than this is queued for one shard, topics that already have a full batch waiting are refused. */
const MAX_WAITING_BYTES = 32 * 1024 * 1024
/**
 * Topics without a full batch waiting may exceed that limit by this much, so that one busy topic
 * does not block the others.
 */
const SPARE_BYTES = 8 * 1024 * 1024

export class Batch {
  writer: BatchWriter
  /** `senders`, `numbers` and `offsets` have one element for each message. */
  readonly senders: Sender[] = []
  readonly numbers: number[] = []
  readonly offsets: number[] = []
  /** The topics of the batch's senders. */
  readonly topics: (string | undefined)[] = []
  readonly round: number
  readonly sinceMs: number
  probes: Probes | undefined
  onDone: (() => void) | undefined
  readonly #buffers: BatchBuffers

  constructor(round: number, sinceMs: number, buffers: BatchBuffers) {
    this.#buffers = buffers
    this.writer = new BatchWriter(buffers)
    this.round = round
    this.sinceMs = sinceMs
  }

  /**
   * Moves the messages of these topics to a new batch. This batch must have no probes, because
   * probes refer to messages by their index.
   */
  extract(topics: ReadonlySet<string | undefined>): Batch {
    const extracted = new Batch(this.round, this.sinceMs, this.#buffers)
    const batchOf = (topic: string | undefined): Batch => (topics.has(topic) ? extracted : this)
    const { bytes } = this.writer
    const senders = this.senders.splice(0)
    const numbers = this.numbers.splice(0)
    const offsets = this.offsets.splice(0)
    this.writer = new BatchWriter(this.#buffers)
    for (const topic of this.topics.splice(0)) batchOf(topic).topics.push(topic)
    let target: Buffer | undefined
    let index = 0
    for (const reader = new BatchReader(bytes); reader.next();) {
      if (reader.kind === KIND.target) {
        target = reader.targetEntry()
        continue
      }
      const batch = batchOf(senders[index]!.name)
      batch.offsets.push(batch.writer.copy(target!, bytes.subarray(offsets[index], reader.end)))
      batch.senders.push(senders[index]!)
      batch.numbers.push(numbers[index]!)
      index += 1
    }
    return extracted
  }
}

interface QueueContext {
  readonly clock: Pick<Clock, 'now'>
  readonly buffers: BatchBuffers
  readonly quorumTimeoutMs: number
}

/**
 * The batches that wait for a shard's leader. Topics are served round robin, so that one topic's
 * burst does not hold up the others. A topic is in at most one batch of each round, which keeps its
 * messages in order. Topics share a batch while the batch has room.
 */
export class BatchQueue {
  /** The size of all waiting batches. A caller that writes to a batch must add the bytes here. */
  bytes = 0
  readonly #shard: number
  readonly #batchBytes: number
  readonly #context: QueueContext
  /** Ordered by round. */
  readonly #batches: Batch[] = []
  readonly #lastOfTopic = new Map<string | undefined, Batch>()
  /** The round of the last batch that was taken. */
  #round = 0

  constructor(shard: number, batchBytes: number, context: QueueContext) {
    this.#shard = shard
    this.#batchBytes = batchBytes
    this.#context = context
  }

  get first(): Batch | undefined {
    return this.#batches[0]
  }

  get last(): Batch | undefined {
    return this.#batches.at(-1)
  }

  /** The batch that takes a topic's next message. @throws {PublishFailure} */
  batchFor(topic: string | undefined, bytes: number): Batch {
    const maxLength = this.#batchBytes - bytes
    const own = this.#lastOfTopic.get(topic)
    if (own !== undefined && own.writer.length <= maxLength) return own
    const nowMs = this.#context.clock.now()
    const isFull =
      own === undefined
        ? this.bytes > MAX_WAITING_BYTES + SPARE_BYTES
        : this.bytes > MAX_WAITING_BYTES || this.#isOverdue(own, nowMs)
    if (isFull)
      throw new PublishFailure(
        'replication',
        `too many bytes are waiting for the leader of shard ${this.#shard}`,
      )
    const round = (own?.round ?? this.#round) + 1
    let at = this.#batches.length
    while (at > 0 && this.#batches[at - 1]!.round > round) at -= 1
    let batch = this.#batches[at - 1]
    if (batch?.round !== round || batch.writer.length > maxLength)
      this.#batches.splice(at, 0, (batch = new Batch(round, nowMs, this.#context.buffers)))
    this.#lastOfTopic.set(topic, batch)
    batch.topics.push(topic)
    return batch
  }

  /**
   * Whether the oldest batch has waited longer than the quorum timeout, and the given batch is in
   * the queue's last round.
   */
  #isOverdue({ round }: Batch, nowMs: number): boolean {
    const waitedMs = nowMs - this.#batches[0]!.sinceMs
    return waitedMs > this.#context.quorumTimeoutMs && round === this.last!.round
  }

  /** The topics that have messages waiting. */
  get topics(): Iterable<string | undefined> {
    return this.#lastOfTopic.keys()
  }

  /**
   * Takes the oldest messages of these topics out of the first batch that has any. That batch keeps
   * its place, even if it is then empty. Returns undefined if there is no such batch, or if the
   * batch has probes.
   *
   * @param current the batch that has left the queue, and precedes all queued batches.
   */
  extract(topics: ReadonlySet<string | undefined>, current: Batch): Batch | undefined {
    const batch = [current, ...this.#batches].find((one) =>
      one.topics.some((topic) => topics.has(topic)),
    )
    if (batch === undefined || batch.probes !== undefined) return undefined
    const { length } = batch.writer
    const extracted = batch.extract(topics)
    if (batch !== current) this.bytes -= length - batch.writer.length
    for (const topic of extracted.topics)
      if (this.#lastOfTopic.get(topic) === batch) this.#lastOfTopic.delete(topic)
    return extracted
  }

  shift(): Batch | undefined {
    const batch = this.#batches.shift()
    if (batch === undefined) return undefined
    this.#round = batch.round
    this.bytes -= batch.writer.length
    for (const [topic, last] of this.#lastOfTopic)
      if (last === batch) this.#lastOfTopic.delete(topic)
    return batch
  }
}
