// The interface through which a broker replicates its topics while it serves them from the local log.

import type { TopicName } from '@tsq/protocol'

import type { Run } from './memory/tail.ts'
import type { PublishFailure } from './outcomes.ts'

/** Maintains replicas of topics outside the data path. */
export interface Replicator {
  /** Why replicated topics are closed; undefined while they are open. */
  readonly closedBecause: string | undefined
  isReplicated(name: TopicName): boolean
  /** Whether the label of a crashed run (`Broker.replicated.labelRun`) also describes this run. If not, it is removed. */
  keepsRunLabel?(label: string): boolean
  /**
   * The epoch for a new topic, larger than `last`. Together with the node id it makes message ids unique, even if this disk is lost.
   *
   * @throws {PublishFailure} if no epoch is available now.
   */
  nextEpoch(last: number): number
  /**
   * Returns the replica of a topic that is being opened or created.
   *
   * @param epoch distinguishes it from every other topic of this data path, including deleted ones of the same name.
   */
  replicaOf(name: TopicName, epoch: number, events: ReplicaEvents): TopicReplica
}

export interface ReplicaEvents {
  /** More publishes have been replicated, or have failed. */
  onAcked(): void
  /** The publishes of the messages `from`…`to` (exclusive) have failed. */
  onFailed(from: number, to: number): void
}

/** The replica of one topic. It stores updates in call order. Buffers are borrowed for the call. */
export interface TopicReplica {
  /**
   * The submitted messages below this sequence number are replicated or have failed. It is Infinity
   * if no batch is pending.
   */
  readonly ackedSequence: number
  /** The end of the replica when the topic was opened. Later messages in the local log were never acknowledged. */
  readonly endAtStart: number
  /** Why publishes are refused now; undefined while they are not. */
  readonly refusal: string | undefined
  /**
   * Why dead letters and their return are refused now; undefined while they are not. Unlike
   * publishes, they may use reserved space.
   */
  readonly deadLetterRefusal: string | undefined
  /** How long a caller should wait for {@link written}. A publish fails after the same time. */
  readonly timeoutMs: number
  /** Why one of the messages `from`…`to` (exclusive) failed, or undefined. All must be below `ackedSequence`. */
  failureOf(from: number, to: number): PublishFailure | undefined
  /** Submits what the log has just written, each run as one batch. */
  takeBatches(runs: readonly Run[], count: number): void
  /** @param state the new content of `topic.json`. */
  takeState(state: Uint8Array): void
  /** @param settings the new content of `settings.json`. */
  takeSettings(settings: Uint8Array): void
  /**
   * @param checkpoint in parts.
   * @param isRoutine whether it may be delayed and superseded: no caller waits for it, and no changes will refer to it.
   */
  takeChannel(name: string, checkpoint: readonly Uint8Array[], isRoutine: boolean): void
  /** @param changes a frame that follows the last checkpoint or frame of the channel, in parts. */
  takeChannelChanges(name: string, changes: readonly Uint8Array[]): void
  /** Asks for the channel's whole checkpoint to be stored again soon, which supersedes its changes. */
  rewriteChannel(name: string): void
  channelDeleted(name: string): void
  /** Always the last update. */
  topicDeleted(): void
  /**
   * Resolves once the replica has every update so far, so that a node which continues the log finds them. It waits for as
   * long as there is no quorum, and rejects once the updates can no longer be stored. It may be called on a closed log.
   */
  written(): Promise<void>
}
