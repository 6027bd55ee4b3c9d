import {
  checkCall,
  isOptions,
  type TemporalDuration,
  type TemporalInstant,
  withPlainTimes,
} from '@tsq/protocol/calls'
import type { EmbeddedBroker } from '@tsq/queue'

type NumericOption =
  | 'maxBytesPerFile'
  | 'diskReserve'
  | 'syncEvery'
  | 'tailBytesPerTopic'
  | 'tailBytes'
  | 'maxOpenFiles'
  | 'memQueueSize'
  | 'maxEphemeralBytes'
  | 'maxDeferred'
  | 'maxRdyCount'
  | 'maxOutputBufferSize'
  | 'connectionBytes'
  | 'maxChannelConsumers'
  | 'nodeId'

type DurationOption =
  | 'shutdownGraceMs'
  | 'syncTimeoutMs'
  | 'maxHeartbeatIntervalMs'
  | 'maxOutputBufferTimeoutMs'
  | 'minOutputBufferTimeoutMs'
  | 'outputBufferTimeoutMs'
  | 'e2eLatencyWindowMs'

/**
 * The broker's limits. Each has the meaning of nsqd's option with the same name; see nsqd's manual.
 */
interface BrokerLimits
  extends
    Readonly<Partial<Record<NumericOption, number>>>,
    Readonly<Partial<Record<DurationOption, number | TemporalDuration>>> {
  /**
   * When a publish is acknowledged: when its message is in memory, written to the operating system, or synced to
   * the disk. With a data path, 'fsync' by default.
   */
  readonly ackAfter?: 'memory' | 'write' | 'fsync'
  /** How long a consumer may take before its message is delivered again; 60 s by default. */
  readonly msgTimeoutMs?: number | TemporalDuration
  /** How long touching can keep a message in flight; 15 minutes by default. */
  readonly maxMsgTimeoutMs?: number | TemporalDuration
  /** Longest delay of a requeued message; an hour by default. */
  readonly maxReqTimeoutMs?: number | TemporalDuration
  /** Longest delay of a deferred publish; `maxReqTimeoutMs` by default. */
  readonly maxDeferTimeoutMs?: number | TemporalDuration
  /** Maximum size of a message in bytes; 1 MiB by default. */
  readonly maxMsgSize?: number
  /** Maximum size of a batch in bytes; 5 MiB by default. */
  readonly maxBodySize?: number
  /** Channels that every new topic gets before its first message. */
  readonly newTopicChannels?: readonly string[]
  /** Settings of the topics whose names match a pattern; if several match, the last one wins. */
  readonly topics?: readonly TopicSettings[]
  /** Schedules that exist as long as they are listed here. `Admin` can add others. */
  readonly schedules?: readonly ScheduleTable[]
  /** The path of a file of topics, channels and schedules. It is applied at every start, except for changes that would discard messages. */
  readonly topology?: string | URL
  readonly runSchedules?: 'auto' | 'yes' | 'no'
  readonly blockingSync?: boolean
  readonly e2eLatencyPercentiles?: readonly number[]
}

/** Settings by name, as the reference page of settings lists them: `{ match: 'orders.*', max_depth: '20GB' }`. */
export interface TopicSettings {
  /** The name of a topic; `*` matches any characters. */
  readonly match: string
  readonly [setting: string]: string | number | boolean | TemporalDuration | TemporalInstant
}

/** A schedule as in nsqd's configuration file: `{ name: 'nightly', topic: 'reports', cron: '0 2 * * *', body: '{}' }`. */
export type ScheduleTable = {
  readonly name: string
  readonly topic: string
  /** Anything but a string is encoded as JSON. */
  readonly body: string | object
  readonly key?: string
  readonly id?: string
  readonly node?: string
  readonly job_name?: string
  readonly priority?: number
  readonly max_attempts?: number
  readonly retry?: string
  readonly max_run_time?: string | TemporalDuration
  readonly cron?: string
  readonly zone?: string
  readonly every?: string | TemporalDuration
  readonly missed?: 'once' | 'skip' | 'all'
  readonly max_missed?: number
}

export interface DurableOptions extends BrokerLimits {
  /**
   * The data folder, created if it is missing. An nsqd can use the same folder, but only one process at a time. The
   * other options are saved there as `embedded.cfg`, for nsqd's `--config`.
   */
  readonly dataPath: string
  /** False, or absent. */
  readonly inMemory?: boolean
}

export interface InMemoryOptions extends BrokerLimits {
  /** Stores nothing on disk. Its clock is advanced with {@link InMemoryBroker.advance}. */
  readonly inMemory: true
}

/** A broker for tests, with a manual clock. */
export interface InMemoryBroker extends EmbeddedBroker {
  /**
   * Advances the clock: deferred messages and schedules become due, messages in flight time out, back-off ends. Resolves when the
   * handlers have received the resulting messages.
   *
   * The clock waits for the handlers of a `Queue`, and of a `Consumer` with `autoTouch`.
   *
   * @param options `waitMs` limits that wait at each step, in real time. Pass 0 while a test blocks a handler.
   */
  advance(
    ms: number | TemporalDuration,
    options?: { readonly waitMs?: number | TemporalDuration | undefined },
  ): Promise<void>
}

const invalid = (text: string): Error => new TypeError(text)

/**
 * Opens a broker in this process.
 *
 * ```ts
 * const broker = await openBroker({ dataPath: 'queue' })
 * const producer = new Producer({ nsqd: broker })
 * ```
 *
 * @throws when the folder can't be used, another process has it locked, or an option needs a real nsqd; the message says why.
 */
export function openBroker(options: InMemoryOptions): Promise<InMemoryBroker>
export function openBroker(options: DurableOptions): Promise<EmbeddedBroker>
export async function openBroker(
  options: DurableOptions | InMemoryOptions,
): Promise<EmbeddedBroker> {
  if (options !== undefined && !isOptions(options))
    throw new TypeError(
      "write openBroker({ dataPath: 'folder' }), or openBroker({ inMemory: true })",
    )
  checkCall({ name: 'openBroker', parameters: ['options'] }, arguments, invalid)
  // Loaded here, so that programs that only use the client load no broker.
  const { openDurable, openInMemory } = await import('@tsq/nsqd/embedded')
  // Programs in plain JavaScript may also give `inMemory: false`, both options, or nothing.
  const { inMemory, topology, ...others } = withPlainTimes<Partial<DurableOptions>>(
    { ...options },
    invalid,
  )
  const open = (): Promise<EmbeddedBroker> =>
    inMemory === true ? openInMemory(others) : openDurable(others)
  if (topology === undefined) return open()
  const { openWithTopology } = await import('./apply/embedded.ts')
  return openWithTopology(open, topology)
}
