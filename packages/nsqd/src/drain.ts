import { type Broker, isDeadLetterTopic, type Topic } from '@tsq/broker'
import type { Logger } from '@tsq/daemon'
import { isRecordTopic } from '@tsq/protocol'

import { countAllUnfinished } from './unfinished.ts'

const POLL_INTERVAL_MS = 100
const LOG_INTERVAL_MS = 10_000
/** How many names one line lists. */
const MAX_NAMED = 20

/** nsqd's exit code after a drain that may have left messages. Unlike 1 and 2, it calls for no restart. */
export const EXIT_NOT_DRAINED = 3

interface Partitions {
  /** The messages of shards that have left, whose responses need this node. */
  readonly movedCount: number
  readonly shards: { readonly unserved: readonly number[] }
}

export interface DrainContext {
  readonly broker: Broker
  readonly logger: Logger
  readonly replication: { readonly coordinator?: Partitions | undefined } | undefined
  /** Whether the data path has a replica stream, and this nsqd runs without replication. */
  readonly hasUnusedStream?: boolean
  readonly schedules: { readonly localNames: readonly string[] }
}

/** What a topic may have on one node, apart from unfinished messages. Discovery remembers its channels. */
const HELD: Readonly<Record<string, (topic: Topic) => boolean>> = {
  'the schedules': ({ parts }) =>
    parts.some(({ kind, schedules }) => kind !== 'partition' && (schedules?.count ?? 0) > 0),
  'the history': (topic) => topic.settings.forTopic().retainForMs > 0 && hasHadMessages(topic),
  'the finished records': ({ name, isReplicated, own }) =>
    isRecordTopic(name) && !isReplicated && (own.kept?.channel?.pendingCount ?? 0) > 0,
  'the ids for deduplication': (topic) =>
    topic.parts.some(({ intake }) => intake.keepsIds) && hasHadMessages(topic),
  'any settings that no other node has,': ({ isReplicated, isUnlisted, settings }) => {
    const { topic, channels } = settings.copy()
    return !isReplicated && !isUnlisted && Object.keys({ ...topic, ...channels }).length > 0
  },
  'any pauses that no other node has,': ({ isReplicated, isUnlisted, isPaused, channels }) =>
    !isReplicated && !isUnlisted && (isPaused || channels.values().some((one) => one.isPaused)),
}

/**
 * Takes an nsqd out of service: publishes are refused, deliveries continue, and `drained` resolves once no message is
 * waiting, in flight or deferred. Messages without a consumer keep it waiting. nsqd can be stopped at any time; nothing is lost.
 *
 * A drain also precedes restarts, so it neither moves nor waits for the rest of the node's state, but names it.
 */
export class Drain {
  readonly drained: Promise<void>
  /** After {@link close}: whether a drain had begun, and has left messages or could not reach them all. */
  isIncomplete = false
  readonly #broker: Broker
  readonly #logger: Logger
  readonly #context: DrainContext
  #resolve: () => void = () => undefined
  #cancelPoll: (() => void) | undefined
  #loggedAtMs = 0
  #hasEnded = false

  constructor(context: DrainContext) {
    this.#context = context
    this.#broker = context.broker
    this.#logger = context.logger
    this.drained = new Promise((resolve) => {
      this.#resolve = resolve
    })
  }

  /** Further calls do nothing. */
  begin(): void {
    if (this.#broker.isDraining) return
    this.#broker.isDraining = true
    this.#loggedAtMs = this.#broker.clock.now()
    this.#logger.info(`DRAIN: refusing publishes, ${this.#describeBacklog()}`)
    this.#logLeftBehind()
    this.#pollLater()
  }

  /** One phrase for each kind of state that the drain does not deliver. */
  get leftBehind(): string[] {
    return [...this.#unreachable, ...this.#held]
  }

  /** One phrase for each place that may have messages which `left` does not count. */
  get #unreachable(): string[] {
    const { replication, hasUnusedStream } = this.#context
    const advice =
      replication === undefined ? 'start nsqd with its --replicate-to' : 'see "tsq status"'
    const partitioned = this.#unroutedTopics
    const places: string[] = []
    if (partitioned.length > 0) places.push(`the partitions of ${named('topic', partitioned)}`)
    if (this.#broker.replicated.areClosed) places.push('the replicated topics, which are closed')
    if (hasUnusedStream === true)
      places.push('the replica stream, from which another node may deliver the backlog again')
    return places.map((place) => `${place}: ${advice}`)
  }

  /** The partitioned topics whose partitions this node cannot reach. */
  get #unroutedTopics(): string[] {
    return this.#broker
      .list()
      .filter(({ router, settings }) => router === undefined && settings.isPartitioned)
      .map(({ name }) => name)
  }

  /** One phrase for each kind of state that stays in the data path. */
  get #held(): string[] {
    const { localNames } = this.#context.schedules
    const topics = this.#broker.list().filter(({ isEphemeral }) => !isEphemeral)
    const held = Object.entries(HELD).flatMap(([what, isHeld]) => {
      const names = topics.filter(isHeld).map(({ name }) => name)
      return names.length === 0 ? [] : `${what} of ${named('topic', names)}`
    })
    if (localNames.length === 0) return held
    const advice = 'which only this node runs: use "tsq drain" to move schedules'
    return [`${named('schedule', localNames)}, ${advice}`, ...held]
  }

  #logLeftBehind(): void {
    for (const text of this.#unreachable) this.#logger.warn(`DRAIN: cannot reach ${text}`)
    for (const text of this.#held) this.#logger.warn(`DRAIN: left in the data path: ${text}`)
  }

  #pollLater(): void {
    this.#cancelPoll = this.#broker.clock.after(POLL_INTERVAL_MS, () => this.#poll())
  }

  /** Messages not finished yet, counted once per channel. */
  get left(): number {
    return sum(this.#broker.list()) + (this.#context.replication?.coordinator?.movedCount ?? 0)
  }

  /** The part of `left` that is dead letters, which only an operator can clear. */
  get deadLeft(): number {
    return sum(this.#broker.list().filter(({ name }) => isDeadLetterTopic(name)))
  }

  /** The shards without a leader. They may have messages that no node counts, and this node may be the last that can deliver them. */
  get #unserved(): readonly number[] {
    return this.#context.replication?.coordinator?.shards.unserved ?? []
  }

  #describeBacklog(): string {
    const unserved = this.#unserved.map(String)
    if (unserved.length === 0) return this.#describeMessages()
    return `${this.#describeMessages()}, and ${named('shard', unserved)} must get a leader`
  }

  #describeMessages(): string {
    const { left, deadLeft } = this
    if (deadLeft === 0) return `${left} messages left`
    const deadLetters = `${deadLeft} dead letters left: run tsq dead return or tsq dead drop`
    return left === deadLeft ? deadLetters : `${left - deadLeft} messages and ${deadLetters}`
  }

  #poll(): void {
    const { left } = this
    const unreachable = left === 0 ? this.#unreachable : []
    if (left === 0 && (unreachable.length > 0 || this.#unserved.length === 0)) {
      this.#hasEnded = true
      if (unreachable.length === 0) this.#logger.info('DRAIN: complete')
      else this.#logger.warn(`DRAIN: ended without reaching ${unreachable.join('; ')}`)
      this.#resolve()
      return
    }
    this.#pollLater()
    if (this.#broker.clock.now() - this.#loggedAtMs < LOG_INTERVAL_MS) return
    this.#loggedAtMs = this.#broker.clock.now()
    this.#logger.info(`DRAIN: ${this.#describeBacklog()}`)
  }

  close(): void {
    this.#cancelPoll?.()
    if (!this.#broker.isDraining) return
    const isInterrupted = this.left > 0 || (!this.#hasEnded && this.#unserved.length > 0)
    if (isInterrupted) this.#logger.warn(`DRAIN: interrupted, ${this.#describeBacklog()}`)
    // An unused replica stream does not count: it only has copies of this node's messages.
    this.isIncomplete =
      isInterrupted || this.#unroutedTopics.length > 0 || this.#broker.replicated.areClosed
  }
}

/** Partitions are left out, since they move to another node. */
function hasHadMessages({ parts }: Topic): boolean {
  return parts.some(
    (part) =>
      part.kind !== 'partition' &&
      (part.stats().messageCount > 0 ||
        part.log.countBetween(part.log.firstSequence, part.log.endSequence) > 0),
  )
}

function named(noun: string, names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
  return `${noun}${names.length > 1 ? 's' : ''} ${names.slice(0, MAX_NAMED).join(', ')}${more}`
}

function sum(topics: readonly Topic[]): number {
  let left = 0
  for (const topic of topics) {
    if (isRecordTopic(topic.name)) continue
    // The backlog of an ephemeral topic without channels is lost at shutdown anyway.
    if (!topic.isEphemeral) left += topic.stats().depth
    left += countAllUnfinished(topic)
  }
  return left
}
