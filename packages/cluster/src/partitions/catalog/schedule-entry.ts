// A schedule as it is stored: its definition and its progress. Times are Unix milliseconds.

import type { TopicName } from '@tsq/protocol'

import type { EntryKind } from './catalog.ts'
import * as json from '../../json-codec.ts'

const FORMAT = 1

/** In canonical form, so that equal definitions compare equal. It has `cron` and `zone`, or `everyMs`. */
export interface Definition {
  readonly topic: TopicName
  readonly body: string
  /** The `##key` header of its messages. */
  readonly key?: string | undefined
  /** The `##id` header of its messages. A due time is skipped while a message with it is pending. */
  readonly id?: string | undefined
  /** The `name` header of its messages. */
  readonly jobName?: string | undefined
  /** The headers `##priority`, `##max_attempts`, `##retry` and `##max_run_time` of its messages. */
  readonly priority?: number | undefined
  readonly maxAttempts?: number | undefined
  readonly retry?: string | undefined
  readonly maxRunTime?: string | undefined
  readonly cron?: string | undefined
  readonly zone?: string | undefined
  readonly everyMs?: number | undefined
  readonly missed: 'once' | 'skip' | 'all'
  /** Set for `all`. */
  readonly maxMissed?: number | undefined
}

/** One period in which one process writes the logs of a shard. Without replication there is only one. */
export interface Tenure {
  readonly shard: number
  /** The key of the shard's stream. Terms restart if the stream is replaced. */
  readonly key: string
  readonly term: number
}

/** A publish that has begun. Until its outcome is recorded, no other begins. */
export interface Run extends Tenure {
  /** Random. The topic's log has a mark with this id if it has stored the message. */
  readonly id: string
  readonly topic: TopicName
  readonly dueMs: number
  readonly isManual: boolean
}

export interface ScheduleEntry {
  readonly format: number
  readonly name: string
  version: number
  /** Absent after a deletion. */
  definition?: Definition | undefined
  /** Whether it came from a configuration file. */
  isConfigured: boolean
  isPaused: boolean
  /** Due times up to this one have been published or skipped. A clock that is set back does not lower it. */
  afterMs: number
  /** When the last due time was published. A schedule that is catching up is late, but not down. */
  activeMs: number
  /** When manual runs were requested, oldest first. */
  requests: readonly number[]
  run?: Run | undefined
  lastDueMs?: number | undefined
  runCount: number
  /** The first and the last of the due times that were skipped most recently. */
  skipped?: readonly [number, number] | undefined
  skipCount: number
  /** How many due times were skipped because the id was pending, and the last of them. */
  overlaps?: readonly [count: number, lastMs: number] | undefined
  /** The latest `requests` that were refused for that reason. */
  refusedRequests?: readonly number[] | undefined
  /** Why the last run failed. */
  error?: string | undefined
  /** Set, with its former state, while it is paused for its move into a queue's log. */
  moving?: { readonly isPaused: boolean } | undefined
}

const topic = json.string as json.Codec<TopicName>

const DEFINITION = json.object<Definition>({
  topic: ['topic', topic],
  body: ['body', json.string],
  key: ['key', json.optional(json.string)],
  id: ['id', json.optional(json.string)],
  jobName: ['jobName', json.optional(json.string)],
  priority: ['priority', json.optional(json.number)],
  maxAttempts: ['maxAttempts', json.optional(json.number)],
  retry: ['retry', json.optional(json.string)],
  maxRunTime: ['maxRunTime', json.optional(json.string)],
  cron: ['cron', json.optional(json.string)],
  zone: ['zone', json.optional(json.string)],
  everyMs: ['everyMs', json.optional(json.number)],
  missed: ['missed', json.string as json.Codec<Definition['missed']>],
  maxMissed: ['maxMissed', json.optional(json.number)],
})

const RUN = json.object<Run>({
  id: ['id', json.string],
  topic: ['topic', topic],
  dueMs: ['dueMs', json.number],
  isManual: ['isManual', json.boolean],
  shard: ['shard', json.number],
  key: ['key', json.string],
  term: ['term', json.number],
})

const MOVING = json.object<{ readonly isPaused: boolean }>({ isPaused: ['isPaused', json.boolean] })

export const SCHEDULES: EntryKind<ScheduleEntry> = {
  noun: 'schedule',
  format: FORMAT,
  codec: json.object<ScheduleEntry>({
    format: ['format', json.number],
    name: ['name', json.string],
    version: ['version', json.number],
    definition: ['definition', json.optional(DEFINITION)],
    isConfigured: ['isConfigured', json.boolean],
    isPaused: ['isPaused', json.boolean],
    afterMs: ['afterMs', json.number],
    activeMs: ['activeMs', json.number],
    requests: ['requests', json.array(json.number)],
    run: ['run', json.optional(RUN)],
    lastDueMs: ['lastDueMs', json.optional(json.number)],
    runCount: ['runCount', json.number],
    skipped: ['skipped', json.optional(json.pair(json.number, json.number))],
    skipCount: ['skipCount', json.number],
    overlaps: ['overlaps', json.optional(json.pair(json.number, json.number))],
    refusedRequests: ['refusedRequests', json.optional(json.array(json.number))],
    error: ['error', json.optional(json.string)],
    moving: ['moving', json.optional(MOVING)],
  }),
  empty: (name) => ({
    format: FORMAT,
    name,
    version: 0,
    definition: undefined,
    isConfigured: false,
    isPaused: false,
    afterMs: 0,
    activeMs: 0,
    requests: [],
    run: undefined,
    lastDueMs: undefined,
    runCount: 0,
    skipped: undefined,
    skipCount: 0,
    overlaps: undefined,
    refusedRequests: undefined,
    error: undefined,
    moving: undefined,
  }),
}

/** Raises the version of an entry that was edited. Returns true, for `Catalog.update`. */
export function changed(entry: ScheduleEntry, nowMs: number): true {
  entry.version = Math.max(entry.version + 1, Math.floor(nowMs))
  return true
}

/** Records that a run's message is stored. */
export function advance(entry: ScheduleEntry, { dueMs, isManual }: Run, nowMs: number): void {
  entry.lastDueMs = dueMs
  entry.runCount += 1
  if (isManual) {
    entry.requests = entry.requests.slice(1)
  } else {
    entry.afterMs = Math.max(entry.afterMs, dueMs)
    entry.activeMs = nowMs
  }
}
