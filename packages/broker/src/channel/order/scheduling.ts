import { CHANNEL_DEFAULTS } from '../../settings/overrides.ts'
import { type ChannelValues, keyUsageUnitOf } from '../../settings/table.ts'
import type { ChannelContext } from '../host.ts'
import { KeyScheduler, type SchedulerContext } from './key-scheduler.ts'
import type { ChannelState } from '../state.ts'

/** Creates, updates and replaces the key scheduler of one log as the channel's settings change. */
export class Scheduling {
  /** The key scheduler; undefined without `order_by`, `fair_by` and `priorities`. */
  keys: KeyScheduler | undefined
  readonly #context: ChannelContext
  readonly #state: ChannelState
  readonly #channel: SchedulerContext
  #settings: ChannelValues = CHANNEL_DEFAULTS

  constructor(context: ChannelContext, state: ChannelState, channel: SchedulerContext) {
    this.#context = context
    this.#state = state
    this.#channel = channel
  }

  /** @param sharedSeed the seed with which the channel's other logs hash their keys, if any. */
  apply(settings: ChannelValues, sharedSeed: number | undefined): void {
    const before = this.#settings
    this.#settings = settings
    const seed = sharedSeed ?? this.keys?.seed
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
  }
}

function policyOf({ maxPerKey, fairWeights }: ChannelValues): string {
  return `${maxPerKey} ${fairWeights.join()}`
}
