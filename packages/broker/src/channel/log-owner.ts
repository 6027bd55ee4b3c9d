import type { Dispatchable } from '../time/turn.ts'
import type { Subscriber } from './consumers/subscriber.ts'
import { Isolation } from './delivery/isolation.ts'
import type { Throttle } from './rate/throttle.ts'
import type { LatencyWindow } from './stats/latency-window.ts'
import type { ChannelStats } from './stats/stats.ts'

/** A `Channel` as its logs see it: the state that they share. The turn dispatches them through it. */
export interface LogOwner extends Dispatchable {
  readonly subscribers: readonly Subscriber[]
  /** Only restoring a checkpoint may assign it. Other changes go through {@link setPaused}. */
  isPaused: boolean
  readonly throttle: Throttle | undefined
  readonly isolation: Isolation
  readonly latency: LatencyWindow | undefined
  ready(subscriber: Subscriber): void
  setPaused(isPaused: boolean): void
  /** The statistics of all its logs together. */
  stats(): ChannelStats
}

interface OwnedLog {
  readonly depth: { stats(): ChannelStats }
  dispatch(): void
  onPauseChanged(): void
}

/**
 * The owner of a log that is in no channel, because its part has not joined a topic yet or has left
 * it. The log has no subscribers then, but its timers run and its checkpoints keep the pause.
 */
export class NoChannel implements LogOwner {
  readonly subscribers: readonly Subscriber[] = []
  readonly throttle = undefined
  readonly isolation = new Isolation()
  readonly latency = undefined
  isPaused: boolean
  isDirty = false
  readonly #log: OwnedLog

  constructor(log: OwnedLog, isPaused: boolean) {
    this.#log = log
    this.isPaused = isPaused
  }

  dispatch(): void {
    this.#log.dispatch()
  }

  ready(): void {}

  stats(): ChannelStats {
    return this.#log.depth.stats()
  }

  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    this.#log.onPauseChanged()
  }
}
