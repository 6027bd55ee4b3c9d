import { lookupOptions } from '../consumer/consumer-options.ts'
import { flag, oneOf, resolveOptions, type GivenOptions, type OptionsOf } from '../options.ts'
import { producerOptions, producerRules } from './producer-options.ts'

export const poolOptions = {
  ...lookupOptions,
  /** Which of the connected nsqd gets the next publish without a key or id. */
  strategy: oneOf({ values: ['round_robin', 'random'], default: 'round_robin' }),
  /** Publish a message again if its connection is lost before nsqd responds. It may then be delivered twice. */
  retryUnknown: flag({ default: true }),
}

const allOptions = { ...producerOptions, ...poolOptions }

export type PoolSettings = OptionsOf<typeof allOptions> & { readonly partitionTags: true }
export type GivenPoolOptions = GivenOptions<typeof allOptions>

export function resolvePoolOptions(given: GivenPoolOptions): PoolSettings {
  return {
    ...resolveOptions(allOptions, given, producerRules),
    keepConnected: true,
    partitionTags: true,
  }
}
