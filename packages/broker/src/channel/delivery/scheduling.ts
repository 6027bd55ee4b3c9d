import { CHANNEL_DEFAULTS } from '../../settings/overrides.ts'
import { shareOfQuota } from '../../settings/values/rate.ts'
import { type ChannelValues, keyUsageUnitOf } from '../../settings/table.ts'
import { ClusterRate } from './cluster-rate.ts'
import { Isolation } from './isolation.ts'
import { Hold, Quota, Rate, type RateLimit } from './rate.ts'
import type { ChannelContext } from '../host.ts'
import { KeyScheduler, type SchedulerContext } from '../order/key-scheduler.ts'
import type { ChannelState } from '../state.ts'

/**
 * What restricts a channel's next delivery: its keys, the rate limit and the isolation of suspect
 * messages.
 */
export class Scheduling {
  /** The key scheduler; undefined without `order_by`, `fair_by` and `priorities`. */
  keys: KeyScheduler | undefined
  /** The rate limit, if there is one. Joined channels share it, as they share {@link isolation}. */
  rate: RateLimit | undefined
  /**
   * The rate limit if it is a quota that this channel owns. A channel that follows another has
   * none.
   */
  quota: Quota | undefined
  /** Defined if this channel owns a rate limit with `rate_scope=cluster`. */
  clusterRate: ClusterRate | undefined
  isolation = new Isolation()
  /** This channel's own `rate`, and its `hold_until`. {@link rate} is made of them. */
  #limit: RateLimit | undefined
  #hold: Hold | undefined
  readonly #names: { readonly topic: string; readonly channel: string }
  readonly #context: ChannelContext
  readonly #state: ChannelState
  readonly #channel: SchedulerContext
  #settings: ChannelValues = CHANNEL_DEFAULTS

  constructor(
    names: { readonly topic: string; readonly channel: string },
    context: ChannelContext,
    state: ChannelState,
    channel: SchedulerContext,
  ) {
    this.#names = names
    this.#context = context
    this.#state = state
    this.#channel = channel
  }

  /** Whether `hold_until` keeps the channel from delivering. */
  get isHeld(): boolean {
    return this.#settings.holdUntilMs > this.#context.clock.wallMs()
  }

  /**
   * Applies new settings, and replaces the rate limit or the key scheduler if they require it.
   *
   * @param like the scheduling of the node's own channel, if this channel follows it. Both then
   *   hash keys with the same seed.
   */
  apply(settings: ChannelValues, like?: Scheduling): void {
    const before = this.#settings
    this.#settings = settings
    const hasSameRate = rateOf(settings) === rateOf(before)
    if (!hasSameRate) this.#setRate(settings)
    if (!hasSameRate || settings.holdUntilMs !== before.holdUntilMs) this.#setHold(settings)
    const seed = like?.keys?.seed ?? this.keys?.seed
    const hasSameKeys = settings.orderBy === before.orderBy && settings.fairBy === before.fairBy
    const hasSameUnit = keyUsageUnitOf(settings) === keyUsageUnitOf(before)
    const hasSameRanks = settings.priorities === before.priorities
    if (!hasSameKeys || !hasSameUnit || !hasSameRanks || seed !== this.keys?.seed) {
      this.#setKeys(settings, seed)
    } else if (policyOf(settings) !== policyOf(before)) {
      this.keys?.setPolicy(settings)
      this.#state.wakeups.requestTurn()
    }
  }

  #setRate({ rate, rateScope, rateNodes }: ChannelValues): void {
    const nodes = rateScope === 'cluster' ? rateNodes : 1
    const { clock, alarms } = this.#context
    const wake = (): void => this.#state.wakeups.requestTurn()
    const onMore = (): void => {
      this.clusterRate?.serve()
      wake()
    }
    this.#limit?.stop()
    this.clusterRate?.stop()
    if (typeof rate === 'number') {
      this.quota = undefined
      this.#limit = rate > 0 ? new Rate(rate / nodes, clock, alarms, onMore) : undefined
    } else {
      const usage = this.quota?.usage ?? []
      this.quota = new Quota(shareOfQuota(rate, nodes), this.#context, onMore, () =>
        this.#channel.onChanged(),
      )
      this.quota.restore(usage)
      this.#limit = this.quota
    }
    const shared = rateScope === 'cluster' ? this.#limit : undefined
    this.clusterRate = shared && new ClusterRate(this.#names, shared, this.#context, wake)
  }

  #setHold({ holdUntilMs }: ChannelValues): void {
    const wake = (): void => this.#state.wakeups.requestTurn()
    const limit = this.clusterRate ?? this.#limit
    const isHeld = holdUntilMs > this.#context.clock.wallMs()
    if (isHeld) this.#state.redelivery.beginHold()
    this.#hold?.stop()
    this.#hold = isHeld ? new Hold(holdUntilMs, limit, this.#context, wake) : undefined
    this.rate = this.#hold ?? limit
    wake()
  }

  #setKeys(settings: ChannelValues, knownSeed: number | undefined): void {
    this.keys?.stop()
    this.keys = undefined
    if (settings.orderBy !== 'off' || settings.fairBy !== 'off' || settings.priorities) {
      const seed = knownSeed ?? Math.floor(this.#context.random() * 2 ** 32)
      this.keys = new KeyScheduler(settings, this.#state, this.#channel, seed)
    }
    this.#state.messages.order = this.keys
    this.#state.wakeups.requestTurn()
  }

  stop(): void {
    this.keys?.stop()
    this.keys = undefined
    for (const limit of [this.#limit, this.clusterRate, this.#hold]) limit?.stop()
  }
}

function rateOf({ rate, rateScope, rateNodes }: ChannelValues): string {
  return rate === 0 ? '' : `${rate} ${rateScope} ${rateNodes}`
}

function policyOf({ maxPerKey, fairWeights }: ChannelValues): string {
  return `${maxPerKey} ${fairWeights.join()}`
}
