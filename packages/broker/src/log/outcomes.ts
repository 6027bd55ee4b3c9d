// Publish outcomes and topic statistics.

/** A publish is `pending` until it is as durable as the log's level requires. */
export type PublishOutcome = 'pending' | 'acknowledged' | PublishFailure

export interface AckWaiter {
  /**
   * Called when some publishes may have succeeded or failed. The waiter must check the outcome of
   * its own publishes.
   */
  acked(): void
}

/**
 * What a replacement did. Three results mean that nothing was stored. `duplicate`: the same
 * replacement was made before. `running`: the earlier message is in flight. `changed`: the message
 * that `##expects` names is not the pending message.
 */
export type ReplaceResult = 'added' | 'replaced' | 'duplicate' | 'running' | 'changed'

export interface Replacement {
  /** The first sequence number that must be acknowledged before the replacement is. */
  readonly from: number
  /** What the replacement did. Valid only once the replacement is acknowledged. */
  result(): ReplaceResult
}

interface Outcomes {
  outcomeOf(from: number, to: number): PublishOutcome
  awaitAck(waiter: AckWaiter): void
}

/**
 * Resolves once the messages `from`…`to` (exclusive) are acknowledged.
 *
 * @throws {PublishFailure}
 */
export function whenStored(intake: Outcomes, from: number, to: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const waiter: AckWaiter = {
      acked: () => {
        const outcome = intake.outcomeOf(from, to)
        if (outcome === 'pending') intake.awaitAck(waiter)
        else if (outcome === 'acknowledged') resolve()
        else reject(outcome)
      },
    }
    waiter.acked()
  })
}

/** The kind of cause for which a publish was refused or has failed. */
export type FailureReason =
  /** A backlog has reached `max_depth`, its share of NATS or a limit on memory. The failure is a `TopicFull`. */
  | 'full'
  /** The node is draining. */
  | 'stopping'
  /** The topic is being closed, deleted, resized or restored. */
  | 'maintenance'
  /** The node's disk is full or failing. The failure's `cause` is the system's error. */
  | 'disk'
  /** NATS or a partition's leader has not confirmed the publish, or is unavailable. */
  | 'replication'
  /** The topic does not exist, and clients may not create topics. */
  | 'no_topic'
  | 'other'

/**
 * A publish was refused or has failed. Code decides by `reason`. The message is for the client,
 * such as `exiting` or what the disk reported.
 */
export class PublishFailure extends Error {
  override readonly name = 'PublishFailure'
  readonly code = 'E_PUB_FAILED'
  readonly reason: FailureReason

  constructor(reason: FailureReason, message: string, options?: ErrorOptions) {
    super(message, options)
    this.reason = reason
  }
}

/** A publish was refused because a backlog has reached `max_depth`, its share of NATS or a limit on memory. */
export class TopicFull extends PublishFailure {
  constructor(message: string) {
    super('full', message)
  }
}

/**
 * A refusal after which the publisher should use another node. Nothing was stored, and any other
 * node can take the message without breaking its key's order.
 */
export class UseAnotherNode extends PublishFailure {}

/** The node cannot keep the level of durability that the topic asks for. */
export class DurabilityUnavailable extends UseAnotherNode {
  constructor(message: string) {
    super('replication', message)
  }
}

export function diskFailure(cause: Error): PublishFailure {
  return new PublishFailure('disk', cause.message, { cause })
}

/** A topic's entry in `/stats`, without its channels. */
export interface TopicStats {
  /** Messages not yet released to a channel, because the topic has none or is paused. */
  readonly depth: number
  readonly backendDepth: number
  /** The messages, and the bytes of their bodies, published since nsqd started. */
  readonly messageCount: number
  readonly messageBytes: number
  /** The messages refused because a backlog or a memory limit was reached. */
  readonly refusedCount: number
  /** Publishes that `dedupe_by` discarded as duplicates. */
  readonly duplicateCount: number
  /** The messages that every channel's filter has skipped. */
  readonly unmatchedCount: number
}

export function addTopicStats(a: TopicStats, b: TopicStats | undefined): TopicStats {
  if (b === undefined) return a
  return {
    depth: a.depth + b.depth,
    backendDepth: a.backendDepth + b.backendDepth,
    messageCount: a.messageCount + b.messageCount,
    messageBytes: a.messageBytes + b.messageBytes,
    refusedCount: a.refusedCount + b.refusedCount,
    duplicateCount: a.duplicateCount + b.duplicateCount,
    unmatchedCount: a.unmatchedCount + b.unmatchedCount,
  }
}
