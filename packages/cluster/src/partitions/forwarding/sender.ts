import type { PublishFailure } from '@tsq/broker'

import type { MessageKind } from './batch.ts'

/** Whether a sender publishes one message at a time, and the next as soon as it has the response. */
export class Habit {
  /** Rises with each prompt return. */
  score = 0
  /** The round that has answered the sender's last message; 0 once it has published again. */
  round = 0
}

/** One connection's publishes to one topic, which it numbers itself. */
export interface Sender {
  /** Unique within this process. */
  readonly id: number
  /** Its topic. Probes have none. */
  readonly name?: string
  /** Set if the forwarder may wait for its next message. */
  readonly habit?: Habit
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
