import { LocalityCounts } from '../delivery/locality.ts'

/** What a channel has counted since its start, in messages. */
export class ChannelCounts {
  inFlight = 0
  received = 0
  finished = 0
  requeued = 0
  timedOut = 0
  dropped = 0
  /** Failed for the last time. */
  dead = 0
  expired = 0
  missingKey = 0
  /** Handed out from memory. Redeliveries and messages dropped by sampling count too. */
  readonly handedOut = new LocalityCounts()

  /** Adds what only ever grows of another channel. */
  add(other: ChannelCounts): void {
    this.received += other.received
    this.finished += other.finished
    this.requeued += other.requeued
    this.timedOut += other.timedOut
    this.dropped += other.dropped
    this.dead += other.dead
    this.expired += other.expired
    this.missingKey += other.missingKey
    this.handedOut.zone += other.handedOut.zone
    this.handedOut.region += other.handedOut.region
    this.handedOut.global += other.handedOut.global
  }
}

/** What `/stats` says of a channel, in messages. */
export interface ChannelStats {
  readonly depth: number
  readonly backendDepth: number
  readonly inFlightCount: number
  readonly deferredCount: number
  readonly messageCount: number
  /** Handed out from memory, by how near the consumer was. Redeliveries and messages dropped by sampling count too. */
  readonly zoneLocalCount: number
  readonly regionLocalCount: number
  readonly globalCount: number
  readonly finishCount: number
  readonly requeueCount: number
  readonly timeoutCount: number
  /** Dropped by `/channel/empty`, by sampling or by an ephemeral channel's limit. */
  readonly droppedCount: number
  /** Brought to the dead letters; those of an ephemeral channel are gone. */
  readonly deadCount: number
  /** Too old to be delivered, as `ttl` says or the message itself. */
  readonly expiredCount: number
  /** Waits for another message with the same key. Part of `depth`. */
  readonly heldCount: number
  /** Delivered unordered, because they have no value for `order_by`. */
  readonly missingKeyCount: number
}

export function addStats(a: ChannelStats, b: ChannelStats): ChannelStats {
  const names = Object.keys(a) as (keyof ChannelStats)[]
  return Object.fromEntries(
    names.map((name) => [name, a[name] + b[name]]),
  ) as unknown as ChannelStats
}
