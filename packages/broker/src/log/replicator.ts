// The interface through which a broker replicates its topics while it serves them from the local log.

import type { TopicName } from '@tsq/protocol'

import type { Run } from './memory/tail.ts'
import type { PublishFailure } from './outcomes.ts'

/** Maintains replicas of topics outside the data path. */
export interface Replicator {
  /** Why replicated topics are closed; undefined while they are open. */
  readonly closedBecause: string | undefined
  isReplicated(name: TopicName): boolean
  /**
   * Whether the logs of this data path get no replicas. A replicated topic then stores its messages
   * only in its partitions.
   */
  readonly isStreamless?: boolean
  /** Set for a node's own topics. */
  readonly raised?: RaisedTopics
  /**
   * Whether the label of a crashed run (`Broker.replicated.labelRun`) also describes this run. If
   * not, the label is removed.
   */
  keepsRunLabel?(label: string): boolean
  /**
   * The epoch for a new topic, larger than `last`. The epoch and the node id together make message
   * ids unique, even if this disk is lost.
   *
   * @throws {PublishFailure} if no epoch is available now.
   */
  nextEpoch(last: number): number
  /**
   * Returns the replica of a topic that is being opened or created.
   *
   * @param epoch distinguishes the topic from every other topic of this data path, including
   * deleted topics of the same name.
   */
  replicaOf(name: TopicName, epoch: number, events: ReplicaEvents): TopicReplica
}

/** The topics that are replicated for their level of durability, although `--replicated-topics` does not select them. */
export interface RaisedTopics {
  /** {@link Replicator.isReplicated} is true for these. */
  readonly names: Set<string>
  /** Gives the replica the state and the backlog of an open topic that has just got that replica. */
  copy(epoch: number): void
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
   * Submits a channel's whole checkpoint, given in parts.
   *
   * @param isRoutine whether the checkpoint may be delayed and superseded, because no caller waits
   * for it and no later changes will refer to it.
   */
  takeChannel(name: string, checkpoint: readonly Uint8Array[], isRoutine: boolean): void
  /**
   * Submits a frame of changes, given in parts, that follows the channel's last checkpoint or
   * frame.
   */
  takeChannelChanges(name: string, changes: readonly Uint8Array[]): void
  /** Asks for the channel's whole checkpoint to be stored again soon, which supersedes its changes. */
  rewriteChannel(name: string): void
  channelDeleted(name: string): void
  /** Submits the deletion of the topic. No update may follow. */
  topicDeleted(): void
  /**
   * Resolves once the replica has every update so far, so that a node that continues the log finds
   * those updates. The promise stays pending for as long as NATS has no quorum, and rejects once
   * the updates can no longer be stored. The log may already be closed.
   */
  written(): Promise<void>
}
