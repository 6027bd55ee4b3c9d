// The public types of Queue.

import type { ConnectionOptions as TlsOptions } from 'node:tls'

import type { Message, Schema, Tracing } from '@tsq/client'
import type { ScheduleDefinition, SettingsChange } from '@tsq/admin/api'
import type { OutboxClient, OutboxTransaction } from '@tsq/outbox'
import type { TemporalDuration, TemporalInstant } from '@tsq/protocol/calls'

import type { QueueSettings } from './arguments/settings.ts'
import type { EmbeddedBroker } from './embedded-broker.ts'

/** Milliseconds, text such as `90s` or `14d`, or a `Temporal.Duration`. */
export type Duration = number | string | TemporalDuration

/** How long to wait, or until when. */
export type Delay = Duration | Date | TemporalInstant

/**
 * Where a queue's servers are. An address is the HTTP address of an nsqlookupd, of an nsqd that
 * gossips, or of a single nsqd. List several to survive the loss of one. A replicated cluster can
 * also be reached through one load balancer. A queue refuses several nodes that do not replicate it.
 */
export type QueueConnection =
  | string
  | URL
  | readonly (string | URL)[]
  | EmbeddedBroker
  | {
      readonly address: string | URL | readonly (string | URL)[]
      readonly authSecret?: string | undefined
      /** As for `tls.connect`: `ca`, `cert`, `key` and so on. An `https://` address implies TLS. */
      readonly tls?: TlsOptions | undefined
      /** The TCP address of a load balancer, or of a single nsqd whose port is mapped, as in a container. */
      readonly tcpAddress?: string | URL | undefined
    }
  | {
      /** A connection file, such as `app/connection.toml` from `tsq cluster init`. */
      readonly file: string
    }

export interface QueueSchedule<Input = unknown>
  extends
    Omit<
      ScheduleDefinition,
      'topic' | 'body' | 'jobName' | 'priority' | 'maxAttempts' | 'retry' | 'every' | 'maxRunTime'
    >,
    Pick<JobOptions, 'priority' | 'attempts' | 'retry' | 'maxRunTime'> {
  /** The interval, in whole seconds: text such as `10m`, or a number of milliseconds. */
  readonly every?: Duration | undefined
  /** The name of each scheduled job. */
  readonly name?: string | undefined
  /** The data of each scheduled job. In strings, `{{due}}` becomes the due time in ISO 8601. */
  readonly data: Input
}

/**
 * The options of a queue. A setting that is omitted keeps the value that another instance has
 * declared, and `null` restores its default. A value set by an operator overrides the declared one.
 */
export interface QueueOptions<Input = unknown, Output = Input, Result = unknown> {
  /** The servers to use; by default `127.0.0.1:4161`, where `tsq up` listens. */
  readonly connection?: QueueConnection | undefined
  /**
   * Validates the data of each job when it is added and before it runs. A mismatch in a worker
   * counts as a failed attempt.
   */
  readonly schema?: Schema<Input, Output> | undefined
  /**
   * The channel that workers consume; `workers` by default. Each channel gets every job that is
   * added after the channel's creation.
   */
  readonly channel?: string | undefined
  /** How many times a job runs before it becomes a dead letter; 5 by default. */
  readonly attempts?: number | null | undefined
  /**
   * The first and the longest delay before a retry; `10s..1h` by default. The delay doubles with
   * each attempt, and has jitter. A single duration is a fixed delay, and 0 means none.
   */
  readonly retry?: Duration | null | undefined
  /** Jobs with the same `key`, or the same value at this path, run one at a time and in order. */
  readonly orderBy?: 'key' | `json:/${string}` | `header:${string}` | null | undefined
  /**
   * Shares the workers fairly between groups of jobs with the same `key`, or the same value at this
   * path.
   */
  readonly fairBy?: 'key' | `json:/${string}` | `header:${string}` | null | undefined
  /** The most jobs that start in the whole queue: a number per second, or a quota such as `100/h` or `10/5s`. */
  readonly rate?: number | string | null | undefined
  /** Whether `rate` applies to all nsqd together, as by default, or to each of them. */
  readonly rateScope?: 'node' | 'cluster' | null | undefined
  /**
   * An integer that rises with each release of your code, such as the time of its build. An instance
   * with a lower one, or none, cannot change the options that a higher one has given. An option that would
   * discard stored jobs, such as a lower `keepDead`, is applied only with a higher one.
   */
  readonly version?: number | undefined
  /** Limits the dead jobs. By default they are kept until they are retried or dropped. */
  readonly keepDead?: KeepDead | null | undefined
  /**
   * Keeps a record of each job that was finished, cancelled or replaced, or has expired, for `find()`
   * and `list()`. A duration such as `7d` counts from the job's end. By default none is kept.
   */
  readonly keepFinished?: string | TemporalDuration | KeepFinished | null | undefined
  /**
   * Stores what each handler returns, as JSON of up to 1 MiB, for `result()`, `find()` and `list()`. A
   * result lives in its job's record, which is kept for a day unless `keepFinished` says otherwise.
   */
  readonly keepResults?: boolean | null | undefined
  /**
   * Validates each result in its worker, and again in `result()`, which returns the schema's output.
   * A mismatch does not make the job run again.
   */
  readonly resultSchema?: Schema<unknown, Result> | undefined
  /** Other settings of the topic and the channel, such as `max_per_key` or `max_run_time`. */
  readonly settings?: SettingsChange | undefined
  /**
   * Recurring jobs. Operators see each as `queue.name`. If this option is given, the queue's
   * earlier schedules that it omits are deleted.
   */
  readonly schedules?: Readonly<Record<string, QueueSchedule<NoInfer<Input>>>> | undefined
  /** Lets jobs be added in PostgreSQL transactions. An outbox relay must run to publish them. */
  readonly outbox?:
    | {
        /**
         * A pool that no transaction uses, with which the queue looks for jobs in the outbox.
         * `query` resolves with the rows or `{ rows }`.
         */
        readonly db: OutboxClient
        /** The outbox table; `tsq_outbox` by default. */
        readonly table?: string | undefined
      }
    | undefined
  /** How long a call waits for an nsqd that is down; 30 s by default. */
  readonly timeoutMs?: number | TemporalDuration | undefined
  /**
   * How long `close()` waits for running jobs before it aborts their signals and gives them to
   * other workers. By default it waits 30 s, and a longer job then continues until it ends or the
   * process exits.
   */
  readonly closeTimeoutMs?: number | TemporalDuration | undefined
  /**
   * Whether a running job outlasts a lost connection, a restart of nsqd and a handover, and fails at
   * `max_run_time`; true by default.
   */
  readonly leases?: boolean | undefined
  /** The largest job, as JSON; 1 MiB by default. It should equal nsqd's `--max-msg-size`. */
  readonly maxMessageBytes?: number | undefined
  readonly tracing?: Tracing | undefined
}

/** {@link QueueOptions} as the constructor takes them: a misspelt name in `settings` does not compile. */
export interface CheckedQueueOptions<
  Input = unknown,
  Output = Input,
  Result = unknown,
> extends Omit<QueueOptions<Input, Output, Result>, 'settings'> {
  readonly settings?: QueueSettings | undefined
}

/** How many records of finished jobs are kept, and for how long. */
export interface KeepFinished {
  /** The most that each nsqd or partition keeps, up to 10 million. The oldest go first. */
  readonly count?: number | undefined
  /** A duration with a unit, such as `7d`. */
  readonly for?: string | TemporalDuration | undefined
}

/** How many dead jobs are kept, and for how long. */
export interface KeepDead {
  /** The most that each nsqd or partition keeps; 0 keeps none. The oldest go first. */
  readonly count?: number | undefined
  /** A duration with a unit, such as `7d`. */
  readonly for?: string | TemporalDuration | undefined
}

export interface JobOptions<Child = ChildOptions> {
  /** What kind of job it is, in up to 256 bytes. A worker can have a handler for each name. */
  readonly name?: string | undefined
  /**
   * The job's id, of up to 256 bytes; a random UUID by default. The id is taken while the job is pending,
   * and for at least an hour after it was added. Adding the same job again is then a duplicate. A job
   * with other data, or another name, key or children, is refused with an `IdTakenError`.
   */
  readonly id?: string | undefined
  /** Makes this job a duplicate if its `id` is taken, even by a job with other content. */
  readonly skipIfTaken?: boolean | undefined
  /**
   * Makes this job a duplicate only while one with its `id` is waiting, delayed or running. An id
   * whose job has finished or died is free at once.
   */
  readonly reuseId?: boolean | undefined
  /** How long the job waits before it may run, or the time at which it may. */
  readonly delay?: Delay | undefined
  /**
   * Jobs with a lower number start first; 0 by default. An integer from -2,097,152 to 2,097,152.
   * `fairBy` applies among equal priorities, and `orderBy` still keeps each key in order.
   */
  readonly priority?: number | undefined
  /** Replaces the queue's `attempts` for this job. */
  readonly attempts?: number | undefined
  /** Replaces the queue's `retry` for this job: a range such as `1s..10m`, or a fixed delay. */
  readonly retry?: Duration | undefined
  /**
   * Replaces the queue's `max_run_time` for this job: from 1 s to 7 days, for each attempt. A run
   * that takes longer has failed, and its signal aborts.
   */
  readonly maxRunTime?: Duration | undefined
  /** The value by which `orderBy: 'key'` and `fairBy: 'key'` group jobs. A queue with neither refuses it. */
  readonly key?: string | undefined
  /**
   * Removes the pending job with this `id`, if there is one, and adds this one, atomically. The new
   * job keeps none of its options, not even its delay, and goes behind the jobs that are waiting.
   * So a job that is always replaced before its turn never runs.
   * To change only some options, call `update()`. If that job is running, the new job runs when
   * that run has ended, and the earlier one is not retried. `'after'` is the same as `true`.
   */
  readonly replace?: boolean | 'after' | undefined
  /**
   * Up to 10,000 jobs that are added atomically with this one. This job runs once every child has
   * finished, and reads them with `job.children()`. If a child fails, the job becomes dead without
   * running. It takes no `delay`, and its queue needs `keepResults` and no `orderBy`. Cancelling or
   * replacing it cancels its children.
   */
  readonly children?: readonly Child[] | undefined
  /** Runs the job even if some of its `children` are dead, cancelled, expired or lost. */
  readonly allowFailedChildren?: boolean | undefined
}

/** A child of a job. nsqd gives it an id. It has its parent's `key` unless it names one, and no other option of the parent. */
export interface ChildOptions<Data = unknown> extends Omit<
  JobOptions<never>,
  'id' | 'reuseId' | 'skipIfTaken' | 'replace' | 'children' | 'allowFailedChildren'
> {
  readonly data: Data
}

/** A child as its parent reads it. One that is `finished` has its result; one that is `lost` has ended without one. */
export interface EndedChild<Input = unknown, Result = unknown> extends Omit<
  FoundJob<Input, Result>,
  'state'
> {
  readonly state: 'finished' | 'dead' | 'lost' | RemovedState
}

/** How many of a job's children have ended, in any way. */
export interface ChildCounts {
  readonly total: number
  readonly ended: number
}

export interface AddOptions<Child = ChildOptions> extends JobOptions<Child> {
  /**
   * A transaction of pg, Prisma, Drizzle, Knex, Kysely, TypeORM or postgres.js. The job exists only
   * if the transaction commits.
   */
  readonly transaction?: OutboxTransaction | undefined
}

export interface AddResult {
  readonly id: string
  /**
   * What the call did. Nothing was changed if it is `duplicate` (a repeat, or skipped). `outbox` means
   * that the job is in the outbox, for the relay. `running` comes only from nsqd 0.9.0, which does
   * not replace a job that has started.
   */
  readonly status: 'added' | 'duplicate' | 'replaced' | 'running' | 'outbox'
}

export interface CancelOptions {
  /** Cancels the job only if this transaction commits. */
  readonly transaction?: OutboxTransaction | undefined
  /** The job's key. With `transaction`, the cancellation keeps its place among that key's rows. */
  readonly key?: string | undefined
}

/**
 * What `cancel()` did. `outbox` means that the cancellation is in the outbox, for the relay to
 * apply. `running`, `finished` and `dead` are the state of a job that can no longer be cancelled.
 * So is `finished_or_removed`, for a job that has ended but is not known to have succeeded.
 * With `running`, a replacement that was waiting for that run is cancelled.
 */
export type CancelResult =
  | 'cancelled'
  | 'outbox'
  | 'running'
  | 'finished'
  | 'finished_or_removed'
  | 'dead'
  | 'not_found'

/** How a job with a record has ended, if no handler has finished it. A `dropped` job was dead before. */
export type RemovedState = 'cancelled' | 'replaced' | 'expired' | 'dropped'

export interface FoundJob<Input = unknown, Result = unknown> {
  readonly id: string
  /**
   * `finished` means that a handler has succeeded. A job that is `finished_or_removed` was discarded,
   * as by `keepDead` or a TTL, or nsqd no longer knows how it has ended, as after a restart. A
   * {@link RemovedState} occurs only with `keepFinished`.
   */
  readonly state:
    | 'outbox'
    | 'waiting'
    | 'delayed'
    | 'running'
    | 'finished'
    | 'finished_or_removed'
    | 'dead'
    | RemovedState
  /** `completed` if the state is `finished`, and `unknown` if it is `finished_or_removed`. */
  readonly outcome?: 'completed' | 'unknown'
  /** The job's data as it was added. nsqd may no longer have the data of a finished job. */
  readonly data: Input | undefined
  /** How many attempts the job has used. Undefined for a finished job without a record. */
  readonly attempts: number | undefined
  /** Present if runs have ended with their worker, and so have used no attempt. */
  readonly interruptions?: number
  /** Present if the record is of a dead job that was retried, or of a rerun. */
  readonly repeat?: 'retry' | 'rerun' | undefined
  /** When the job was added, updated, retried or rerun. Once it has ended, this needs `keepFinished`. */
  readonly added?: Date
  /** When nsqd sent the job to the worker that runs it, or that ran it last. */
  readonly started?: Date
  /** When a dead job failed for the last time. */
  readonly died?: Date
  /** When the job ended. Present if it has a record. */
  readonly finished?: Date
  /** The worker that ran it last. Present only with a record. */
  readonly worker?: string
  /** When a delayed job or a retry is due. Undefined for a job that is delayed until its children have ended. */
  readonly due: Date | undefined
  /** Present for a job that was added with children. It is `delayed` until all of them have ended. */
  readonly children?: ChildCounts
  /** Present for a child: the id of its parent. */
  readonly parent?: string
  /** Present if the job has one, unless nsqd no longer has its data. */
  readonly name?: string
  readonly key?: string
  readonly priority?: number
  /** The last error of a dead or recorded job, or of one that waits for a retry while nsqd remembers it. */
  readonly error: string | undefined
  /** What the handler of a running job has last passed to `updateProgress()`. */
  readonly progress?: unknown
  /** Present for a running job that is cancelled, until its run ends. */
  readonly stopping?: true
  /** With `keepResults`: what the handler of a finished job has returned. */
  readonly result?: Result
  /** With `keepResults`: why that value could not be stored. */
  readonly resultError?: string
  /**
   * Present if this job was added with `replace`, and waits for the run of the job that it
   * has replaced. This is that job.
   */
  readonly running?: FoundJob<Input, Result>
}

/**
 * What a handler gets. The job is finished when the handler resolves, and retried when it rejects.
 */
export interface Job<Data = unknown> {
  /** The job's id, which is the same on every attempt. */
  readonly id: string
  readonly name: string | undefined
  readonly data: Data
  /** How many times the job has run, including this attempt. */
  readonly attempts: number
  /** Whether the job becomes a dead letter if this attempt fails. It follows `deadLetter()` and `postpone()`. */
  readonly isLastAttempt: boolean
  readonly key: string | undefined
  /** The id of the job whose child this is. */
  readonly parent: string | undefined
  /** Aborts when this run should stop: when the job is cancelled, at `max_run_time`, or without nsqd. */
  readonly signal: AbortSignal
  readonly message: Message<Data>
  /** Makes the job a dead letter at once, without further attempts. */
  readonly deadLetter: (reason?: unknown) => void
  /**
   * Runs the job again later, without counting this attempt. Takes the delays of {@link holdQueue}.
   * With 0, or a time that has passed, the job is due at once.
   */
  postpone(this: void, delay: Delay): void
  /**
   * Postpones the job, and starts no job of the queue for as long, on any worker. The delay may be
   * the text of a `Retry-After` header, so `'120'` means seconds whereas `120` means milliseconds.
   * Resolves when nsqd has the hold; a failure is emitted as `error`.
   */
  holdQueue(this: void, delay: Delay): Promise<void>
  /**
   * Reports any JSON value of up to 4 KiB to `watch()` and `find()`. Only the latest value counts, so it
   * may be called in a tight loop. It does not wait for nsqd, but lets the event loop run now and then. It
   * throws at once for a value that is no JSON. A larger value is left out, and emitted as `error`.
   */
  readonly updateProgress: (progress: unknown) => Promise<void>
  /**
   * Declares that the work is done, as after a commit. Returning then finishes the job, even if it was
   * cancelled meanwhile. Otherwise a handler that has read `signal` ends a cancelled job as `cancelled`,
   * whatever it returns.
   */
  readonly markCompleted: () => void
  /**
   * Reads the job's children in the order in which they were given, each with its `state`, and its
   * `result` or `error`. The list is empty for a job without children. The types are not checked.
   * If a child is being retried, it postpones the job and rejects.
   */
  readonly children: <Result = unknown, Input = unknown>() => Promise<EndedChild<Input, Result>[]>
}

/** A handler that postpones its job, or makes it a dead letter, returns nothing. */
export type JobHandler<Data = unknown, Result = unknown> = (
  job: Job<Data>,
) => Result | void | PromiseLike<Result | void>

/** How many jobs nsqd has in each state. Those in the outbox are not counted. */
export interface JobCounts {
  readonly waiting: number
  /** Includes the jobs that wait for a retry, or for their children. */
  readonly delayed: number
  /** How many of the delayed jobs wait for their children; absent if none does. */
  readonly waitingForChildren?: number
  readonly running: number
  readonly dead: number
  /** The records of `keepFinished`; absent without that option. */
  readonly finished?: number
}

export interface WorkOptions {
  /** How many jobs run at once; 1 by default. */
  readonly concurrency?: number | undefined
}

export interface QueueWorker extends AsyncDisposable {
  /** How many jobs run at once. Lowering it stops no running job. */
  concurrency: number
  readonly isPaused: boolean
  /** Starts no more jobs in this worker until {@link resume}. Running jobs continue. */
  pause(): void
  resume(): void
  /**
   * Starts no more jobs, and waits up to `closeTimeoutMs` for those that are running. The queue
   * stays open.
   */
  close(): Promise<void>
}

/**
 * The events of a queue. If an event has no listener, each distinct text is printed once on
 * standard error; even `error` is never thrown.
 */
export type QueueEvents<Data = unknown, AnyJob = Job<Data>> = {
  /** A worker of this instance has finished a job. Nothing is printed without a listener. */
  completed: [job: AnyJob]
  /**
   * A handler has thrown, called `deadLetter()`, reached `max_run_time` or blocked the event loop
   * past its lease, or a job does not match the schema. One worker also emits it for a job whose
   * last attempt has ended with the loss of another worker. A run that was cancelled has not failed.
   */
  failed: [error: Error, job: AnyJob]
  /**
   * Follows `failed` once nsqd has confirmed that the job is dead, and will not run again. Nothing is
   * printed without a listener.
   */
  dead: [error: Error, job: AnyJob]
  /** Something failed in the background: a connection, which the queue retries, or the storing of a result. */
  error: [error: Error]
  /**
   * A declared setting or schedule is not in effect or has replaced an earlier one, or `close()` has
   * stopped waiting for a job.
   */
  warning: [text: string]
}
