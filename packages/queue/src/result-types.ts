// The public types of results, progress and watching.

import type { CancelResult, Duration, FoundJob } from './types.ts'

export interface WatchOptions {
  /** Ends the wait, which then rejects with the signal's reason. The job goes on. */
  readonly signal?: AbortSignal | undefined
}

export interface ResultOptions extends WatchOptions {
  /** How long to wait; without a limit by default. The job goes on after it. */
  readonly timeout?: Duration | undefined
}

export interface StopOptions {
  /**
   * Also stops the job if it is running: its handler's signal aborts within a second, in whichever
   * process it runs, and the job is never retried.
   */
  readonly running: boolean
}

/** With `stopping` the job ends as cancelled, unless its handler completes first. `result()` and `watch()` tell which. */
export type StopResult = CancelResult | 'stopping'

/** A job as `watch()` shows it: without its data, which does not change. */
export type WatchedJob<Result = unknown> = Omit<FoundJob<unknown, Result>, 'data' | 'running'>

/**
 * Why a job has given no result. With `timeout` it still may. `invalid_result` and `no_result` mean that
 * the job has finished, and `unknown` that it has ended in a way of which nsqd has no record.
 */
export type NoResultReason =
  | 'dead'
  | 'cancelled'
  | 'replaced'
  | 'expired'
  | 'dropped'
  | 'not_found'
  | 'unknown'
  | 'invalid_result'
  | 'no_result'
  | 'timeout'

/** `ERR_JOB_RESULT`: `result()` has no result to give, `watch()` has found no job, or `find()` one that was set aside. */
export class JobResultError extends Error {
  override readonly name = 'JobResultError'
  readonly code = 'ERR_JOB_RESULT'
  readonly id: string
  readonly reason: NoResultReason
  /** The job as it has ended. Undefined for `not_found` and `timeout`. */
  readonly job: WatchedJob | undefined

  /** @internal */
  constructor(id: string, reason: NoResultReason, text: string, job?: WatchedJob) {
    super(text)
    this.id = id
    this.reason = reason
    this.job = job
  }
}
