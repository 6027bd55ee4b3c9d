// Keeps one topic's backlog from filling NATS for all. See docs/dev/replication.md#a-topics-share.

import { isKeptTopic, MAX_PARTITIONS, sourceOfDeadLetters, type TopicPart } from '@tsq/broker'
import { formatSize, isRecordTopic } from '@tsq/protocol'

import type { StreamTerm } from '../../../replication/term/stream-term.ts'
import type { ShardContext } from '../context.ts'

/** A topic may hold this many times the space that is left. One topic thus gets three quarters of it all. */
const SHARE_FACTOR = 3
/** Publishes resume below this part of the share. */
const RESUME_SHARE = 7 / 8

/** What a partition holds in the stream, together with its dead letters and records. */
interface Holding {
  bytes: number
  largest: TopicPart
  largestBytes: number
}

/** Refuses the publishes to those partitions of one shard that exceed their topic's share of NATS. */
export class SpaceShares {
  readonly #context: ShardContext
  readonly #term: StreamTerm

  constructor(context: ShardContext, term: StreamTerm) {
    this.#context = context
    this.#term = term
  }

  /** Call once a second, with the shard's logs. */
  check(parts: readonly TopicPart[]): void {
    const holdings = this.#holdingsOf(parts)
    for (const part of parts) {
      const holding = holdings.get(part.name)
      const refusal = holding && this.#refusalOf(part, holding)
      const wasRefused = part.intake.overShare !== undefined
      part.intake.overShare = refusal
      if (wasRefused === (refusal !== undefined)) continue
      if (refusal === undefined)
        part.logger.info('within its share of NATS, accepting publishes again')
      else part.logger.warn(`refusing publishes: ${refusal}`)
    }
  }

  /** By topic. Empty while NATS is far from full, which is nearly always. */
  #holdingsOf(parts: readonly TopicPart[]): Map<string, Holding> {
    const holdings = new Map<string, Holding>()
    if (this.#term.bytes <= RESUME_SHARE * this.#shareOf(MAX_PARTITIONS)) return holdings
    for (const part of parts) {
      const bytes = this.#term.bytesOf(part.epoch)
      if (bytes === 0) continue
      const source = isKeptTopic(part.name)
        ? sourceOfDeadLetters(this.#context.broker, part.name)?.topic
        : part
      if (source === undefined) continue
      const holding = holdings.getOrInsert(source.name, {
        bytes: 0,
        largest: part,
        largestBytes: 0,
      })
      holding.bytes += bytes
      if (bytes > holding.largestBytes)
        Object.assign(holding, { largest: part, largestBytes: bytes })
    }
    return holdings
  }

  /** The share of one partition. All of a topic's partitions use the same servers, but each has a stream of its own. */
  #shareOf(partitionCount: number): number {
    const { replicaStreams } = this.#context
    const onServers = (replicaStreams.space?.spareBytes ?? Infinity) / partitionCount
    const inStream = replicaStreams.spareBytesIn?.(this.#term.name) ?? Infinity
    return SHARE_FACTOR * Math.min(onServers, inStream)
  }

  #refusalOf({ name, intake }: TopicPart, holding: Holding): string | undefined {
    const { catalog } = this.#context
    const count = catalog.get(name)?.layout?.partitions.length ?? 1
    const share = this.#shareOf(count)
    if (holding.bytes <= share * (intake.overShare === undefined ? 1 : RESUME_SHARE))
      return undefined
    // The only topic has nobody to leave room for.
    if (!catalog.entries.some((one) => one.name !== name && one.layout)) return undefined
    const holder = count === 1 ? `topic ${name}` : `a partition of topic ${name}`
    const size = formatSize(Math.round(holding.bytes))
    return `${holder} holds ${size} and has used up its share of NATS storage, the rest of which is kept for other topics. ${remedyFor(holding)}, or give NATS more storage`
  }
}

function remedyFor({ largest, largestBytes }: Holding): string {
  const { name, channels, cleaner } = largest
  if (isRecordTopic(name)) return `Most is in ${name}: lower keep_finished`
  if (isKeptTopic(name)) return `Most is in ${name}: drop those dead letters, set max_dead`
  if (cleaner.keptBytes > largestBytes / 2) return 'Most is history: lower retain_for or dedupe_for'
  const [slowest] = [...channels.values()]
    .filter(({ isEphemeral }) => !isEphemeral)
    .toSorted((a, b) => b.pendingCount - a.pendingCount)
  if (slowest === undefined || largest.stats().depth > slowest.pendingCount)
    return 'It is paused or has no channel: consume or empty it, set max_depth'
  return `Channel ${slowest.name} has the largest backlog: consume, empty or delete it, set its max_depth`
}
