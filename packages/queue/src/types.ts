// The public types of Queue.

import type { ConnectionOptions as TlsOptions } from 'node:tls'

import type { Message, Schema, Tracing } from '@tsq/client'
import type { ScheduleDefinition, SettingsChange } from '@tsq/admin/api'
import type { OutboxClient, OutboxTransaction } from '@tsq/outbox'

import type { EmbeddedBroker } from './embedded-broker.ts'

/** Milliseconds, or text such as `90s` or `14d`. */
export type Duration = number | string

/** An address is the HTTP address of an nsqlookupd, of an nsqd that gossips, or of a single nsqd. List several to survive the loss of one. */
export type QueueConnection =
  | string
  | readonly string[]
  | EmbeddedBroker
  | {
      readonly address: string | readonly string[]
      readonly authSecret?: string | undefined
      /** As for `tls.connect`: `ca`, `cert`, `key` and so on. An `https://` address implies TLS. */
      readonly tls?: TlsOptions | undefined
      /** The TCP address of a single nsqd, if its port is mapped to another, as in a container. */
      readonly tcpAddress?: string | undefined
    }
  | {
      /** A connection file, such as `app/connection.toml` from `tsq cluster init`. */
      readonly file: string
    }

export interface QueueSchedule<Input = unknown> extends Omit<ScheduleDefinition, 'topic' | 'body'> {
  /** The data of its jobs. In strings, `{{due}}` becomes the due time in ISO 8601. */
  readonly data: Input
}

/** An omitted setting stays as another instance has declared it, and `null` restores its default. An operator's value wins. */
export interface QueueOptions<Input = unknown, Output = Input> {
  /** By default `127.0.0.1:4161`, where `tsq up` listens. */
  readonly connection?: QueueConnection | undefined
  /** Validates the data of each job when it is added and before it runs. A mismatch in a worker counts as a failed attempt. */
  readonly schema?: Schema<Input, Output> | undefined
  /** `workers` by default. Each channel gets every job that is added after its creation. */
  readonly channel?: string | undefined
  /** How often a job runs before it becomes a dead letter; 5 by default. */
  readonly attempts?: number | null | undefined
  /** The first and the longest delay before a retry; `10s..1h` by default. It doubles, with jitter. */
  readonly retry?: string | null | undefined
  /** Jobs with the same `key`, or the same value at this path, run one at a time and in order. */
  readonly orderBy?: 'key' | `json:/${string}` | null | undefined
  /** Shares the workers between the values of the `key`, or of this path. */
  readonly fairBy?: 'key' | `json:/${string}` | null | undefined
  /** The most jobs that each nsqd starts: a number per second, or a quota such as `100/h`. */
  readonly rate?: number | string | null | undefined
  /** Other settings of the topic and the channel, such as `max_per_key` or `max_run_time`. */
  readonly settings?: SettingsChange | undefined
  /** Recurring jobs. Operators see each as `queue.name`. If given, those that were declared earlier and are missing are deleted. */
  readonly schedules?: Readonly<Record<string, QueueSchedule<NoInfer<Input>>>> | undefined
  /** For adding jobs in PostgreSQL transactions. A relay must run. */
  readonly outbox?:
    | {
        /** A pool that no transaction uses, with which the queue looks for jobs in the outbox. `query` resolves with the rows or `{ rows }`. */
        readonly db: OutboxClient
        /** `tsq_outbox` by default. */
        readonly table?: string | undefined
      }
    | undefined
  /** How long a call waits for an nsqd that is down; 30 s by default. */
  readonly timeoutMs?: number | undefined
  /**
   * How long `close()` waits for running jobs before it aborts their signals and gives them to other workers. By default it waits 30 s,
   * and a longer job then continues until it ends or the process exits.
   */
  readonly closeTimeoutMs?: number | undefined
  /** Should equal nsqd's `--max-msg-size`; 1 MiB by default. */
  readonly maxMessageBytes?: number | undefined
  readonly tracing?: Tracing | undefined
}

export interface JobOptions {
  /** Yours, of up to 256 bytes; a random UUID by default. It is taken while its job is pending, and for at least an hour after the add. */
  readonly id?: string | undefined
  /** How long until the job is due, or when. */
  readonly delay?: Duration | Date | undefined
  /** For `orderBy: 'key'` and `fairBy: 'key'`. */
  readonly key?: string | undefined
  /** Removes the pending job with this `id`, if there is one, and adds this one, atomically. It goes behind the jobs that are waiting. */
  readonly replace?: boolean | undefined
}

export interface AddOptions extends JobOptions {
  /** A transaction of pg, Prisma, Drizzle, Knex, Kysely, TypeORM or postgres.js. The job exists only if that commits. */
  readonly transaction?: OutboxTransaction | undefined
}

export interface AddResult {
  readonly id: string
  /**
   * `duplicate`: the id is taken. `running`: the job to replace has started. Neither changes anything. `outbox`: it is written to the
   * outbox, and the relay applies it.
   */
  readonly status: 'added' | 'duplicate' | 'replaced' | 'running' | 'outbox'
}

export interface CancelOptions {
  /** Cancels the job only if this commits. */
  readonly transaction?: OutboxTransaction | undefined
  /** With `transaction`: the job's key, if it has one. */
  readonly key?: string | undefined
}

/** `outbox`: the cancellation is written to the outbox, and the relay applies it. The job's state, if it is too late. */
export type CancelResult = 'cancelled' | 'outbox' | 'running' | 'finished' | 'dead' | 'not_found'

export interface FoundJob<Input = unknown> {
  readonly id: string
  readonly state: 'outbox' | 'waiting' | 'delayed' | 'running' | 'finished' | 'dead'
  /** As it was added. nsqd may no longer have that of a finished job. */
  readonly data: Input | undefined
  /** Runs so far; unknown for a finished job. */
  readonly attempts: number | undefined
  /** When a delayed job or a retry is due. */
  readonly due: Date | undefined
  /** The last error of a dead job. */
  readonly error: string | undefined
}

/** What a handler gets. The job is finished when the handler resolves, and retried when it rejects. */
export interface Job<Data = unknown> {
  /** The same on every attempt. */
  readonly id: string
  readonly data: Data
  /** Runs so far, this one included. */
  readonly attempts: number
  readonly key: string | undefined
  /** Aborts when the job is going to run again, as after a lost connection. */
  readonly signal: AbortSignal
  readonly message: Message<Data>
  /** Gives up without further attempts. */
  readonly deadLetter: (reason?: unknown) => void
  /** Runs the job again later, without counting this attempt. */
  readonly postpone: (delay: Duration | Date) => void
}

export interface WorkOptions {
  /** How many jobs run at once; 1 by default. */
  readonly concurrency?: number | undefined
}

export interface QueueWorker extends AsyncDisposable {
  /** Starts no more jobs, and waits up to `closeTimeoutMs` for those that are running. The queue stays open. */
  close(): Promise<void>
}

/** Without a listener, each distinct text is printed once on standard error. No event is ever thrown. */
export type QueueEvents<Data = unknown> = {
  /** A handler has thrown, or a job does not match the schema. */
  failed: [error: Error, job: Job<Data>]
  /** Something failed in the background, such as a connection. It is retried. */
  error: [error: Error]
  /** A declared setting or schedule is not in effect, or `close()` has stopped waiting for a job. */
  warning: [text: string]
}
