import { CHANNEL_DEFAULTS } from '../../settings/overrides.ts'
import { type ChannelValues, keyUsageUnitOf } from '../../settings/table.ts'
import { Isolation } from './isolation.ts'
import { Quota, Rate, type RateLimit } from './rate.ts'
import type { ChannelContext } from '../host.ts'
import { KeyScheduler, type SchedulerContext } from '../order/key-scheduler.ts'
import type { ChannelState } from '../state.ts'

/**
 * What restricts a channel's next delivery: its keys, the rate limit and the isolation of suspect
 * messages.
 */
export class Scheduling {
  /** The key scheduler; undefined without `order_by` and `fair_by`. */
  keys: KeyScheduler | undefined
  /** The rate limit, if there is one. Joined channels share it, as they share {@link isolation}. */
  rate: RateLimit | undefined
  /**
   * The rate limit if it is a quota that this channel owns. A channel that follows another has
   * none.
   */
  quota: Quota | undefined
  isolation = new Isolation()
  readonly #context: ChannelContext
  readonly #state: ChannelState
  readonly #channel: SchedulerContext
  #settings: ChannelValues = CHANNEL_DEFAULTS

  constructor(context: ChannelContext, state: ChannelState, channel: SchedulerContext) {
    this.#context = context
    this.#state = state
    this.#channel = channel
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
    if (settings.rate !== before.rate) this.#setRate(settings.rate)
    const seed = like?.keys?.seed ?? this.keys?.seed
    const hasSameKeys = settings.orderBy === before.orderBy && settings.fairBy === before.fairBy
    const hasSameUnit = keyUsageUnitOf(settings) === keyUsageUnitOf(before)
    if (!hasSameKeys || !hasSameUnit || seed !== this.keys?.seed) {
      this.#setKeys(settings, seed)
    } else if (policyOf(settings) !== policyOf(before)) {
      this.keys?.setPolicy(settings)
      this.#state.wakeups.requestTurn()
    }
  }

  #setRate(rate: ChannelValues['rate']): void {
    const { clock, alarms } = this.#context
    const wake = (): void => this.#state.wakeups.requestTurn()
    this.rate?.stop()
    if (typeof rate === 'number') {
      this.quota = undefined
      this.rate = rate > 0 ? new Rate(rate, clock, alarms, wake) : undefined
    } else {
      const usage = this.quota?.usage ?? []
      this.quota = new Quota(rate, this.#context, wake, () => this.#channel.onChanged())
      this.quota.restore(usage)
      this.rate = this.quota
    }
    wake()
  }

  #setKeys(settings: ChannelValues, knownSeed: number | undefined): void {
    this.keys?.stop()
    this.keys = undefined
    if (settings.orderBy !== 'off' || settings.fairBy !== 'off') {
      const seed = knownSeed ?? Math.floor(this.#context.random() * 2 ** 32)
      this.keys = new KeyScheduler(settings, this.#state, this.#channel, seed)
    }
    this.#state.messages.order = this.keys
    this.#state.wakeups.requestTurn()
  }

  stop(): void {
    this.keys?.stop()
    this.keys = undefined
    // A joined channel only borrows the rate limiter of the node's own channel.
    if (this.#settings.rate !== 0) this.rate?.stop()
  }
}

function policyOf({ maxPerKey, fairWeights }: ChannelValues): string {
  return `${maxPerKey} ${fairWeights.join()}`
}
