// The public types of Admin's schedules. They ship in the `tsq` package, so this file imports only types that ship too.

import type { PlainTimes, TemporalDuration } from '@tsq/protocol/calls'

/** What a schedule publishes, and when. Give `cron` or `every`. */
export interface ScheduleDefinition {
  readonly topic: string
  /** An object is encoded as JSON. `{{due}}` becomes the due time in ISO 8601, and `{{due_ms}}` in Unix milliseconds. */
  readonly body: string | object
  /** The key of its messages. On a channel with `order_by=key`, a run then waits until the previous one is settled. */
  readonly key?: string | undefined
  /** The id of its messages. On a topic with `track_ids`, a due time is skipped while a message with this id is pending. */
  readonly id?: string | undefined
  /** The header `name` of its messages, by which a `Queue` chooses their handler. */
  readonly jobName?: string | undefined
  /** The priority of its messages, for a channel with `priorities`. The lowest goes first. */
  readonly priority?: number | undefined
  /** Replaces the setting `max_attempts` for its messages, on a channel with `message_retries`. */
  readonly maxAttempts?: number | undefined
  /** Replaces the setting `retry` likewise: a range such as `1s..10m`, or `off`. */
  readonly retry?: string | undefined
  /** Replaces the setting `max_run_time` for its messages: a duration from `1s` to `7d`. */
  readonly maxRunTime?: string | TemporalDuration | undefined
  /** Five fields, or six with the second first: `0 2 * * *`. */
  readonly cron?: string | undefined
  /** The IANA time zone of `cron`; UTC by default. */
  readonly zone?: string | undefined
  /** An interval in whole seconds, such as `10m`. It is due at its multiples since the Unix epoch. */
  readonly every?: string | TemporalDuration | undefined
  /** Which due times are published after more than a minute of downtime: the latest (`once`, the default), none or all. */
  readonly missed?: 'once' | 'skip' | 'all' | undefined
  /** With `missed: 'all'`, how many of the latest are published: up to 1,000, and 100 by default. */
  readonly maxMissed?: number | undefined
}

/** A schedule and its progress. Times are ISO 8601, in UTC. */
export interface Schedule extends PlainTimes<Omit<ScheduleDefinition, 'body'>> {
  readonly name: string
  /** Undefined in listings from an nsqd with `--http-auth`. */
  readonly body: string | undefined
  readonly paused: boolean
  /** Whether it comes from a configuration file. */
  readonly configured: boolean
  /** Present if an application declares it, as `Queue` does with its option `schedules`. */
  readonly declared?: true
  /** Whether it lives in the cluster's catalog. Otherwise it lives on `owner` alone. */
  readonly replicated: boolean
  /** The node that publishes the next message; undefined during a failover. */
  readonly owner: string | undefined
  /** The next five due times. Those in the past are overdue. Empty while it is paused. */
  readonly next: readonly string[]
  /** The due time of the last message. */
  readonly last: string | undefined
  /** Messages published. */
  readonly runs: number
  /** Manual runs that have not been published yet. */
  readonly requested: number
  /** The missed due times that were skipped last. */
  readonly skipped: { readonly from: string; readonly to: string } | undefined
  /** The due times that were skipped because a message with `id` was pending: how many, and the last. */
  readonly overlaps?: { readonly count: number; readonly last: string } | undefined
  /** Why it cannot publish now. */
  readonly error: string | undefined
}

export interface ScheduleChange extends Schedule {
  /** False if it had this definition already. */
  readonly changed: boolean
}
