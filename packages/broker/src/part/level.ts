// Decides how durable a log is. See docs/dev/storage.md#levels-of-durability.

import { isKeptTopic } from '../base/dead-letter-names.ts'
import type { AckAfter, LogOptions } from '../log/context.ts'
import { DurabilityUnavailable } from '../log/outcomes.ts'
import type { TopicSettings } from '../settings/topic-settings.ts'
import type { Level } from '../settings/values/durability.ts'
import type { TopicState } from '../storage/stored-state.ts'

const LEVEL_OF: Readonly<Record<AckAfter, Level>> = {
  memory: 'memory',
  write: 'written',
  fsync: 'synced',
}

type Marks = Pick<TopicState, 'hasEvents' | 'isRaised'>

/** Whether a topic must be replicated on a node that replicates, whatever `--replicated-topics` says. */
export function wantsReplica(name: string, settings: TopicSettings, { hasEvents }: Marks): boolean {
  // Dead letters and records follow their topic.
  if (isKeptTopic(name)) return false
  // Replication cannot be turned off again, so it must not follow from a guess.
  if (settings.isDamaged) return false
  const { durability } = settings.forTopic()
  if (durability === 'replicated' || settings.isPartitioned) return true
  return durability === 'unset' && (hasEvents === true || settings.hasJobsOrEvents)
}

interface LeveledPart {
  readonly name: string
  readonly isEphemeral: boolean
  readonly isReplicated: boolean
  readonly isOfCluster: boolean
  readonly settings: TopicSettings
}

/** The level of durability that one log is asked for, and the level that it keeps. */
export class PartLevel {
  /** Whether a client has published to the log as events. No declaration need exist then. */
  hasEvents: boolean
  /** Whether the log is replicated although `--replicated-topics` does not select it. */
  isRaised: boolean
  /** What the log must do on this node's disk before it confirms. */
  ackAfter: AckAfter
  /** Whether the topic is replicated and this log is not, so that publishes belong in a partition. */
  lacksReplica = false
  /** Why publishes are refused: the topic asks to be replicated, and is not. */
  refusal: DurabilityUnavailable | undefined
  readonly #part: LeveledPart
  readonly #options: LogOptions
  readonly #canReplicate: boolean

  /** @param canReplicate whether the node has `--replicate-to`. */
  constructor(part: LeveledPart, options: LogOptions, canReplicate: boolean, marks: Marks = {}) {
    this.#part = part
    this.#options = options
    this.#canReplicate = canReplicate
    this.hasEvents = marks.hasEvents === true
    this.isRaised = marks.isRaised === true
    this.ackAfter = options.ackAfter
  }

  /** The level at which the log confirms. */
  get kept(): Level {
    if (this.#isInMemory) return 'memory'
    return this.#part.isOfCluster ? 'replicated' : LEVEL_OF[this.ackAfter]
  }

  /** What `topic.json` must remember. */
  get marks(): Marks {
    return { ...(this.hasEvents && { hasEvents: true }), ...(this.isRaised && { isRaised: true }) }
  }

  get #isInMemory(): boolean {
    return this.#part.isEphemeral || this.#options.isInMemory === true
  }

  /** Works out {@link ackAfter} and {@link refusal} again, after the settings, a mark or the replica have changed. */
  update(): void {
    if (this.#isInMemory || this.#options.isRebuilt === true) return
    const { name, settings, isReplicated, isOfCluster } = this.#part
    this.lacksReplica = isOfCluster && !isReplicated
    const { durability } = settings.forTopic()
    // A replicated log needs no sync of its own, because NATS syncs its copies.
    if (isReplicated || durability === 'written') this.ackAfter = 'write'
    else if (durability !== 'unset' || this.hasEvents || settings.hasJobsOrEvents)
      this.ackAfter = 'fsync'
    else this.ackAfter = this.#options.ackAfter
    const needsReplica = this.#canReplicate
      ? wantsReplica(name, settings, this)
      : durability === 'replicated'
    if (isOfCluster || !needsReplica) {
      this.refusal = undefined
      return
    }
    const cause = this.#canReplicate ? 'has not reached NATS yet' : 'runs without --replicate-to'
    this.refusal = new DurabilityUnavailable(
      `topic ${name} must be replicated, and this nsqd ${cause}`,
    )
  }
}
