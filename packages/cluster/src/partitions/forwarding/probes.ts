// Hot after the partition count has changed: for `dedupe_for`, or for as long as `track_ids` is on.

import { PublishFailure } from '@tsq/broker'

import { type BatchWriter, DUPLICATE, type MessageKind, NOT_FOUND } from './batch.ts'
import type { Sender, ShardQueue } from './sender.ts'

interface ProbedBatch {
  readonly writer: BatchWriter
  readonly senders: readonly Sender[]
  readonly numbers: readonly number[]
  readonly offsets: readonly number[]
}

/**
 * Looks up the ids of a batch's messages in their former partitions. It withdraws duplicates from the batch, which acknowledges
 * them, and fails the messages that could not be looked up. A probe's number is its message's index in the batch.
 */
export class Probes implements Sender {
  /** The id of the message's sender, because a leader's refusal extends to all later messages of that sender. */
  id = 0
  /** No probe may be withdrawn: its result would read as a duplicate. */
  readonly failedNumber = Infinity
  /** The results of the messages that a former partition has handled, other than as a duplicate. */
  readonly handled = new Map<number, readonly [result: number, idPrefix: number]>()
  readonly #batch: ProbedBatch
  #pending = 0
  #onDone: (() => void) | undefined

  constructor(batch: ProbedBatch) {
    this.#batch = batch
  }

  /** Probes for the batch's last message. */
  sendLast(
    prober: ShardQueue,
    target: Buffer,
    kind: MessageKind,
    delayMs: number,
    source: Buffer,
    start: number,
    end: number,
  ): void {
    const index = this.#batch.senders.length - 1
    this.id = this.#batch.senders[index]!.id
    this.#pending += 1
    try {
      prober.add(this, index, target, kind, delayMs, source, start, end)
    } catch (error) {
      if (!(error instanceof PublishFailure)) throw error
      this.failed(index, error)
    }
  }

  /** Resolves once every probe has a result or has failed. */
  done(): Promise<void> {
    return new Promise((resolve) => {
      this.#onDone = resolve
      this.wake()
    })
  }

  stored(index: number, result: number, idPrefix: number): void {
    const { writer, offsets } = this.#batch
    this.#pending -= 1
    if (result === NOT_FOUND) return
    writer.withdraw(offsets[index]!)
    if (result !== DUPLICATE) this.handled.set(index, [result, idPrefix])
  }

  failed(index: number, failure: PublishFailure): void {
    const { writer, offsets, senders, numbers } = this.#batch
    this.#pending -= 1
    writer.withdraw(offsets[index]!)
    senders[index]!.failed(numbers[index]!, failure)
  }

  wake(): void {
    if (this.#pending === 0) this.#onDone?.()
  }
}
