import { CHANNEL_DEFAULTS } from '../../settings/overrides.ts'
import type { ChannelValues } from '../../settings/table.ts'
import { shareOfQuota } from '../../settings/values/rate.ts'
import type { ChannelContext } from '../host.ts'
import { ClusterRate } from './cluster-rate.ts'
import { TimedPause, Quota, Rate, type RateLimit } from './rate.ts'
import type { QuotaUsage } from '../../storage/stored-state.ts'

interface Names {
  readonly topic: string
  readonly channel: string
}

interface ThrottleEvents {
  /** More messages may be delivered than before. */
  readonly onRoom: () => void
  /** The usage of the quota has grown, and must be saved. */
  readonly onQuotaUsed: () => void
  /** `hold_until` has been set to a time in the future. */
  readonly onTimedPause: () => void
}

/** Turns a channel's `rate` and `hold_until` into one limit on the deliveries from all its logs. */
export class Throttle {
  /** The limit that deliveries must obey; undefined if neither setting applies. */
  limit: RateLimit | undefined
  /** Defined if `rate` is a number of messages per period. */
  quota: Quota | undefined
  /** Defined if there is a `rate` with `rate_scope=cluster`. */
  clusterRate: ClusterRate | undefined
  #rate: Rate | Quota | undefined
  #timedPause: TimedPause | undefined
  #settings: ChannelValues = CHANNEL_DEFAULTS
  readonly #names: Names
  readonly #context: ChannelContext
  readonly #events: ThrottleEvents

  constructor(names: Names, context: ChannelContext, events: ThrottleEvents) {
    this.#names = names
    this.#context = context
    this.#events = events
  }

  /** Whether `hold_until` is in the future. */
  get isInTimedPause(): boolean {
    return this.#settings.holdUntilMs > this.#context.clock.wallMs()
  }

  /**
   * How long until `rate` allows a delivery; 0 if it does now. With `rate_scope=cluster` the keeper
   * knows that, and another node knows a quota's use as of its last request.
   */
  get rateWaitMs(): number {
    return this.#rate?.waitMs ?? 0
  }

  /** Counts the deliveries that a log has made on another node. */
  takeOver(usage: QuotaUsage): void {
    this.quota?.raiseTo(usage)
    if (this.clusterRate !== undefined) this.clusterRate.hasReported = false
  }

  /** Takes back a delivery that no handler has seen, and that may be repeated many times. */
  refund(): void {
    const limit = this.clusterRate ?? this.#rate
    limit?.refund()
  }

  /** Applies new settings. A limit whose settings have not changed keeps its state. */
  apply(settings: ChannelValues): void {
    const before = this.#settings
    this.#settings = settings
    const hasSameRate = rateOf(settings) === rateOf(before)
    if (!hasSameRate) this.#setRate(settings)
    if (!hasSameRate || settings.holdUntilMs !== before.holdUntilMs) this.#setLimit(settings)
  }

  #setRate({ rate, rateScope, rateNodes }: ChannelValues): void {
    const nodes = rateScope === 'cluster' ? rateNodes : 1
    const { clock, alarms } = this.#context
    const { onRoom, onQuotaUsed } = this.#events
    const onMore = (): void => {
      this.clusterRate?.serve()
      onRoom()
    }
    this.#rate?.stop()
    this.clusterRate?.stop()
    if (typeof rate === 'number') {
      this.quota = undefined
      this.#rate = rate > 0 ? new Rate(rate / nodes, clock, alarms, onMore) : undefined
    } else {
      const { usage = [], isUnsaved = false } = this.quota ?? {}
      this.quota = new Quota(shareOfQuota(rate, nodes), this.#context, onMore, onQuotaUsed)
      this.quota.restore(usage)
      this.quota.isUnsaved = isUnsaved
      this.#rate = this.quota
    }
    const shared = rateScope === 'cluster' ? this.#rate : undefined
    this.clusterRate = shared && new ClusterRate(this.#names, shared, this.#context, onRoom)
  }

  #setLimit({ holdUntilMs }: ChannelValues): void {
    const { onRoom, onTimedPause } = this.#events
    const rate = this.clusterRate ?? this.#rate
    const { isInTimedPause } = this
    if (isInTimedPause) onTimedPause()
    this.#timedPause?.stop()
    this.#timedPause = isInTimedPause
      ? new TimedPause(holdUntilMs, rate, this.#context, onRoom)
      : undefined
    this.limit = this.#timedPause ?? rate
    onRoom()
  }

  stop(): void {
    for (const limit of [this.#rate, this.clusterRate, this.#timedPause]) limit?.stop()
  }
}

function rateOf({ rate, rateScope, rateNodes }: ChannelValues): string {
  return rate === 0 ? '' : `${rate} ${rateScope} ${rateNodes}`
}
