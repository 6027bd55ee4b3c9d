// The JSON of `POST /watch`, by which nsqd tells a caller of changes to jobs.
// See docs/reference/job-calls.md#watching-jobs.

import type { FindCall, JobRefusal, JobUnknown, JobView } from './job-calls.ts'

export const WATCH_PATH = '/watch'
/** The most watches that one request starts, and the most that it ends. */
export const MAX_WATCHES_PER_REQUEST = 1_000
export const MAX_WATCH_WAIT_MS = 10_000

export interface JobWatch {
  /** Chosen by the caller, and unique within its watcher. */
  readonly key: number
  readonly topic: string
  readonly channel: string
  /** A publish id, or else a message id. */
  readonly id: string
  /** From an earlier watch of the job, whose `id` may have passed to a later job since. */
  readonly message_id?: string | undefined
  /** With `result`, the only update is the last one. The default is `changes`. */
  readonly for?: 'changes' | 'result' | undefined
  /** With `for: 'result'`, a pending job gets a first update too, which has its `message_id`. */
  readonly identify?: boolean | undefined
  /** As in a job call. */
  readonly each_node?: boolean | undefined
}

/** The call that finds a watch's job. */
export function findCallOf(watch: Omit<JobWatch, 'key'>): FindCall {
  const { topic, channel, id, message_id: messageId } = watch
  return { op: 'find', topic, channel, ...(messageId ? { message_id: messageId } : { id }) }
}

export interface WatchRequest<Watch = JobWatch> {
  /** From the latest response. Without it, the request creates a watcher. */
  readonly watcher?: string | undefined
  readonly watch?: readonly Watch[] | undefined
  /** The keys of the watches to end. */
  readonly forget?: readonly number[] | undefined
  /** Without it, the request only changes the watches, and takes no updates. */
  readonly wait_ms?: number | undefined
}

/** Why a job has no result, or cannot be watched. */
export interface JobFailure {
  readonly reason:
    | 'dead'
    | 'cancelled'
    | 'replaced'
    | 'expired'
    | 'dropped'
    | 'not_found'
    | 'unknown'
    | 'invalid_result'
    | 'no_result'
  /** For people. */
  readonly detail: string
}

export interface JobChange {
  readonly outcome: 'changed' | 'ended'
  /** Without its body. Absent if there is no such job. */
  readonly job?: JobView | undefined
  readonly failure?: JobFailure | undefined
}

/** Any outcome but `changed` ends its watch. After `unknown`, the job may be watched again. */
export type JobUpdate = JobChange | JobUnknown | JobRefusal

export interface WatchResponse {
  readonly watcher: string
  /** The latest update of each watch that has had one. */
  readonly updates: readonly (JobUpdate & { readonly key: number })[]
}
