import { POOL_HELP } from '../api/constructors.ts'
import { lookupOptions } from '../consumer/consumer-options.ts'
import {
  flag,
  integer,
  oneOf,
  resolveOptions,
  type GivenOptions,
  type OptionsOf,
} from '../options.ts'
import { producerOptions, producerRules } from './producer-options.ts'

export const poolOptions = {
  ...lookupOptions,
  /** Which of the connected nsqd gets the next publish without a key or id. */
  strategy: oneOf({ values: ['round_robin', 'random'], default: 'round_robin' }),
  /**
   * Publish a message again if its connection is lost before nsqd responds. A message without an
   * `id` gets a random one, by which nsqd recognizes the repeat. NSQ's nsqd does not, and neither
   * does another node with a local topic, which gets the repeat if the first node stays down.
   */
  retryUnknown: flag({ default: true }),
  /**
   * With replicated topics, treat an nsqd as down after this long without a heartbeat, if another
   * one responds; -1 for never.
   */
  silenceTimeoutMs: integer({ default: 4_000, min: 4_000, or: -1 }),
}

const allOptions = { ...producerOptions, ...poolOptions }

export type PoolSettings = OptionsOf<typeof allOptions> & {
  readonly partitionTags: true
  readonly fastHeartbeats: boolean
  readonly numberedBatches: boolean
}
export type GivenPoolOptions = GivenOptions<typeof allOptions>

export function resolvePoolOptions(given: GivenPoolOptions): PoolSettings {
  const options = resolveOptions(allOptions, given, producerRules, POOL_HELP)
  return {
    ...options,
    fastHeartbeats: options.silenceTimeoutMs !== -1 && options.heartbeatIntervalMs !== -1,
    keepConnected: true,
    numberedBatches: options.retryUnknown,
    partitionTags: true,
  }
}
