// The public types for listing jobs, and for acting on a delayed or dead one.

import type { FoundJob, JobOptions, RemovedState } from './types.ts'

export interface ListOptions {
  /**
   * `pending`, the default, stands for `waiting`, `delayed` and `running`. `finished` lists the
   * records of `keepFinished`, which include the cancelled, replaced, expired and dropped jobs.
   */
  readonly state?: 'pending' | 'waiting' | 'delayed' | 'running' | 'dead' | 'finished' | undefined
  /** Only jobs with this value in their data, such as `json:/customer/id=c7`. */
  readonly where?: `json:/${string}=${string}` | undefined
  /** Only jobs with this name. */
  readonly name?: string | undefined
  /** The size of the page, up to 1,000; 100 by default. A page also ends after 16 MiB of data. */
  readonly limit?: number | undefined
  /** The `next` of the previous page. */
  readonly after?: string | undefined
}

export interface JobPage<Input = unknown, Result = unknown> {
  /** In the order in which they were added, or in which they died. Finished jobs come newest first. */
  readonly jobs: FoundJob<Input, Result>[]
  /** Pass it as `after` for the next page. Undefined on the last one. */
  readonly next: string | undefined
  /**
   * False if matching jobs may be missing: the search has used up its 5 s, and `next` continues it,
   * or no records are kept, or a log from before the queue's move into a cluster cannot be reached.
   */
  readonly complete: boolean
  /** Why the page is not complete, and how `where` was read if it looks like another syntax. */
  readonly warnings: readonly string[]
}

/** What `update()` changes. A `delay` counts from the call. */
export interface JobChanges<Input = unknown> extends Pick<
  JobOptions,
  'delay' | 'priority' | 'attempts' | 'retry' | 'maxRunTime'
> {
  readonly data?: Input | undefined
}

/**
 * The state of a job to which a call does not apply. `finished` means that its handler has resolved,
 * and `finished_or_removed` that it has ended but is not known to have succeeded, as after `keepDead` has discarded it.
 */
export type OtherState<Applies extends string> =
  | Exclude<FoundJob['state'], Applies | 'outbox' | RemovedState>
  | 'not_found'

export type PromoteResult = 'promoted' | OtherState<'delayed'> | 'outbox'
export type UpdateResult = 'updated' | OtherState<'waiting' | 'delayed'> | 'outbox'
export type RetryResult = 'retried' | OtherState<'dead'>
/** `finished` means that the job has no record, from which its data would come. */
export type RerunResult = 'added' | OtherState<never> | 'outbox'
export type DropResult = 'dropped' | OtherState<'dead'>
