import type { Random } from '@tsq/testing'

import type { NsqdOptions } from '../../../src/options/options.ts'
import type { Subscription } from './client.ts'

export const TOPICS = ['orders', 'Mails'] as const
export const CHANNELS = ['a', 'b'] as const

/** A topic's settings for the whole scenario. */
export interface Rules {
  /** Whether a publish is stored once, however often it is repeated. */
  readonly dedupes: boolean
  /** Whether everything is kept for replays. */
  readonly retains: boolean
  /** These are Infinity where there is no limit. */
  readonly maxAttempts: number
  readonly maxDepth: number
  readonly ttlMs: number
  readonly rate: number
  /** Whether messages are ordered by key. Operators may change this. */
  readonly isOrdered: boolean
}

export const NO_RULES: Rules = {
  dedupes: false,
  retains: false,
  maxAttempts: Infinity,
  maxDepth: Infinity,
  ttlMs: Infinity,
  rate: Infinity,
  isOrdered: false,
}

/** The settings that turn ordering by key on and off. */
export const ORDERED = { order_by: 'json:/key' }
export const UNORDERED = { order_by: 'off' }

export interface DiskSettings {
  /** The longest time that a sync or a removal in the background takes. */
  readonly maxLatencyMs: number
  readonly totalBytes: number
  /** Whether a sync also stores all earlier changes of names, as on ext4 and XFS. Only `fsync` promises anything without that. */
  readonly hasJournal: boolean
}

/** The configuration of a scenario. */
export interface Settings {
  readonly producers: number
  readonly consumers: readonly Subscription[]
  /** The most clients that one step involves. */
  readonly clientsPerStep: number
  /** By topic. */
  readonly rules: Readonly<Record<string, Rules>>
  readonly options: Partial<NsqdOptions> & Pick<NsqdOptions, 'ackAfter' | 'syncTimeoutMs'>
  readonly disk: DiskSettings
  /** How many messages a channel holds back at most because of their keys. */
  readonly maxHeld: number
  /** The durability that the model expects. It equals `--ack-after`, unless a test checks that a violation is detected. */
  readonly expectedAckAfter: NsqdOptions['ackAfter']
}

/** The highest `max_attempts`. */
export const MAX_ATTEMPTS = 3

/** The longest time that a message is deferred. */
export const MAX_DELAY_MS = 20_000

/** The fraction of scenarios that have thousands of clients. */
const LARGE = 0.005

export function settingsOf(random: Random): Settings {
  // Without this draw, the seeds that tests name would give other scenarios.
  random.next()
  const isLarge = random.chance(LARGE)
  const consumers = isLarge ? random.between(1_000, 3_000) : random.between(1, 6)
  const producers = isLarge ? 100 : random.between(1, 3)
  const subscriptions = Array.from({ length: consumers }, () => subscriptionOf(random))
  const ackAfter = random.pick(['write', 'write', 'fsync', 'memory'] as const)
  return {
    producers,
    consumers: subscriptions,
    clientsPerStep: isLarge ? 500 : 1,
    rules: Object.fromEntries(TOPICS.map((topic) => [topic, rulesOf(random, isLarge)])),
    options: {
      ackAfter,
      maxBytesPerFile: random.pick([1_000, 10_000, 1_000_000]),
      syncEvery: random.pick([1, 50, 2_500]),
      syncTimeoutMs: 2_000,
      // With a small one, channels that lag read from the disk.
      tailBytesPerTopic: random.pick([1, 1024 * 1024]),
      maxReqTimeoutMs: MAX_DELAY_MS,
      maxMsgTimeoutMs: 20_000,
      tailBytes: 2 * 1024 * 1024,
      maxOpenFiles: 64,
    },
    maxHeld: random.pick([2, 5, 100_000]),
    expectedAckAfter: ackAfter,
    disk: {
      maxLatencyMs: random.pick([0, 20, 500, 5_000]),
      totalBytes: random.chance(0.1) ? 200_000 : Infinity,
      hasJournal: ackAfter !== 'fsync' && random.chance(0.7),
    },
  }
}

/** Picks up to two settings. */
function rulesOf(random: Random, isLarge: boolean): Rules {
  const some: Partial<Rules>[] = [
    { dedupes: true },
    { retains: true },
    { maxAttempts: random.between(1, MAX_ATTEMPTS) },
    { ttlMs: random.pick([1_000, 30_000]) },
  ]
  // The ordering check is too slow with thousands of clients.
  if (!isLarge) some.push({ isOrdered: true }, { isOrdered: true })
  some.push({ maxDepth: random.pick([1, 20]) }, { rate: random.pick([5, 100]) })
  const count = random.pick([0, 0, 1, 1, 2])
  const chosen = Array.from({ length: count }, () => random.pick(some))
  return Object.assign({}, NO_RULES, ...chosen) as Rules
}

/** The rules as nsqd topic settings. */
export function topicSettingsOf(rules: Rules): Record<string, unknown> {
  const { dedupes, retains, maxAttempts, maxDepth, ttlMs, rate, isOrdered } = rules
  return {
    ...(dedupes ? { dedupe_by: 'body', dedupe_for: '1d' } : {}),
    ...(retains ? { retain_for: '100d' } : {}),
    ...(maxAttempts < Infinity ? { max_attempts: maxAttempts } : {}),
    ...(maxDepth < Infinity ? { max_depth: maxDepth } : {}),
    ...(ttlMs < Infinity ? { ttl: `${ttlMs}ms` } : {}),
    ...(rate < Infinity ? { rate } : {}),
    ...(isOrdered ? ORDERED : {}),
  }
}

function subscriptionOf(random: Random): Subscription {
  return {
    topic: random.pick(TOPICS),
    channel: random.pick(CHANNELS),
    readyCount: random.pick([1, 3, 100]),
    msgTimeoutMs: random.pick([1_000, 5_000, 20_000]),
    takesHeaders: random.chance(0.3),
  }
}
