// How a broker has its topics copied to somewhere else while it serves them from its own log.

import type { TopicName } from '@tsq/protocol'

import type { Run } from './log/memory/tail.ts'
import type { PublishFailure } from './publishing/outcomes.ts'

/** Keeps copies of topics outside the data path. */
export interface Copies {
  /** Why copied topics are closed now; undefined while they are open. */
  readonly closedBecause: string | undefined
  isCopied(name: TopicName): boolean
  /** Whether the label of a run that was killed (`Broker.labelRun`) also describes this run. If not, it is removed. */
  keepsRunLabel?(label: string): boolean
  /**
   * The epoch for a new topic, larger than `last`. Together with the node id it makes message ids unique, even if this disk is lost.
   *
   * @throws {PublishFailure} while none can be had.
   */
  nextEpoch(last: number): number
  /**
   * The copy of a topic, which is being opened or created.
   *
   * @param epoch tells it from every other topic of this data path, deleted ones of the same name too.
   */
  copyOf(name: TopicName, epoch: number, events: CopyEvents): TopicCopy
}

export interface CopyEvents {
  /** More publishes are in the copy, or have failed. */
  onAcked(): void
  /** The publishes of the messages `from`…`to` (exclusive) have failed. */
  onFailed(from: number, to: number): void
}

/** The copy of one topic. What it is told it keeps in that order. Bytes are lent for the call. */
export interface TopicCopy {
  /** Of the batches taken so far, the messages below are in the copy or have failed. Infinity if that is all of them. */
  readonly ackedSequence: number
  /** When the topic was opened, the copy had no message from here on. So nobody was told that these are stored. */
  readonly endAtStart: number
  /** Why publishes are refused now; undefined while they are not. */
  readonly refusal: string | undefined
  /** Why one of the messages `from`…`to` (exclusive) failed, or undefined. All must be below `ackedSequence`. */
  failureOf(from: number, to: number): PublishFailure | undefined
  /** Takes what the log has just written, each run as a batch. */
  takeBatches(runs: readonly Run[], count: number): void
  /** @param state what `topic.json` holds now. */
  takeState(state: Uint8Array): void
  /** @param settings what `settings.json` holds now. */
  takeSettings(settings: Uint8Array): void
  /**
   * @param checkpoint in parts.
   * @param isRoutine whether it was just time for one, so that a later one will do as well.
   */
  takeChannel(name: string, checkpoint: readonly Uint8Array[], isRoutine: boolean): void
  channelDeleted(name: string): void
  /** Nothing follows. */
  topicDeleted(): void
}
