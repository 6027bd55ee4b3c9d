import type { AckAfter, PaddingOptions } from '../log/context.ts'
import type { ChannelMigration } from './migration.ts'
import type { TopicRule } from './rules.ts'

const MIB = 1024 * 1024

/** The options of a broker; nsqd has a flag for each. */
export interface BrokerOptions {
  readonly dataPath: string
  readonly nodeId: number
  readonly newTopicChannels: readonly string[]
  /** Whether a client creates a topic by using it. That is the default. */
  readonly autoCreateTopics?: boolean
  readonly ackAfter: AckAfter
  /** Whether a sync that a lone publisher waits for may block the event loop. */
  readonly blockingSync: boolean
  readonly maxBytesPerFile: number
  /** Publishes are refused if they would leave less free space; 0 for no reserve, and -1 to size it by the disk. */
  readonly diskReserve: number
  /** 0 for the default. */
  readonly maxOpenFiles: number
  readonly syncEvery: number
  readonly syncTimeoutMs: number
  readonly tailBytes: number
  readonly tailBytesPerTopic: number
  readonly memQueueSize: number
  /** Deferred publishes are refused while a channel has this many deferred messages; 0 for no limit. */
  readonly maxDeferred: number
  /** Publishes to ephemeral topics are refused while they take this much memory together; 0 for no limit. */
  readonly maxEphemeralBytes: number
  /** Undefined if not set, like the next two. See `values/time-limits.ts`. */
  readonly maxMsgTimeoutMs: number | undefined
  readonly maxReqTimeoutMs: number | undefined
  readonly maxDeferTimeoutMs?: number | undefined
  readonly maxChannelConsumers: number
  readonly e2eLatencyPercentiles: readonly number[]
  readonly e2eLatencyWindowMs: number
  /** Whether nearby consumers go first while no messages are waiting. */
  readonly prefersNear: boolean
  /** Whether all holders of leases run in this process, as with an embedded broker. Has no flag. */
  readonly hasLocalHolders?: boolean
  /** Settings by topic name pattern; later rules win. */
  readonly topics: readonly TopicRule[]
  /** Converts the stored settings of each channel when they are read. Has no flag. */
  readonly migrateChannel?: ChannelMigration
  /** Has no flag. Simulations use small values, so that short runs have padding. */
  readonly padding?: PaddingOptions
}

/** The defaults, for nsqd as for a program that embeds a broker. */
export const BROKER_DEFAULTS = {
  newTopicChannels: [],
  ackAfter: 'fsync',
  blockingSync: false,
  maxBytesPerFile: 100 * MIB,
  diskReserve: -1,
  maxOpenFiles: 512,
  syncEvery: 2_500,
  syncTimeoutMs: 2_000,
  tailBytes: 64 * MIB,
  tailBytesPerTopic: 16 * MIB,
  memQueueSize: 10_000,
  maxDeferred: 0,
  maxEphemeralBytes: 0,
  maxMsgTimeoutMs: undefined,
  maxReqTimeoutMs: undefined,
  maxChannelConsumers: 0,
  e2eLatencyPercentiles: [],
  e2eLatencyWindowMs: 600_000,
  prefersNear: false,
  topics: [],
} as const satisfies Omit<BrokerOptions, 'dataPath' | 'nodeId'>
