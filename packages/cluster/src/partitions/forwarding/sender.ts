import type { PublishFailure } from '@tsq/broker'

import type { MessageKind } from './batch.ts'

/** One connection's publishes to one topic, which it numbers itself. */
export interface Sender {
  /** Unique within this process. */
  readonly id: number
  /** Its topic. Probes have none. */
  readonly name?: string
  /** The first message that failed; Infinity if none has. */
  readonly failedNumber: number
  /** @param sequence in the partition's log; 0 for a duplicate. */
  stored(number: number, sequence: number, idPrefix: number): void
  failed(number: number, failure: PublishFailure): void
  /** Called after the messages of a batch have been reported. */
  wake(): void
}

/** Queues messages for a shard's leader. */
export interface ShardQueue {
  /** Copies the message. @throws {PublishFailure} */
  add(
    sender: Sender,
    number: number,
    target: Buffer,
    kind: MessageKind,
    delayMs: number,
    source: Buffer,
    start: number,
    end: number,
  ): void
}
