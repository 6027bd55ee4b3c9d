// The types of the API for queues and their jobs. The conventions of api.ts apply.
//
// A queue is a channel that an application has declared, as `Queue` does.

import type { DeadGroups } from '@tsq/admin/changes'
import type { ChildCounts, JobView, SchedulePageView } from '@tsq/protocol'

import type { MessageState, PeekedMessage } from './api.ts'

export type JobState = MessageState | 'finished' | 'dead'

export interface JobCounts {
  readonly waiting: number
  readonly deferred: number
  readonly in_flight: number
  /** The records of finished jobs; null if the channel keeps none, and in a summary also before its first. */
  readonly finished: number | null
  readonly dead: number
  /** False if a node or partition was not counted. The counts are then lower bounds. */
  readonly complete: boolean
}

/** `GET /api/counts?topic=&channel=` */
export interface CurrentCounts extends JobCounts {
  /** How far back the records of finished jobs go without a gap; null while there are none. */
  readonly records_since: number | null
  readonly message: string
}

export interface QueueRow extends JobCounts {
  readonly topic: string
  readonly channel: string
  /** Connections of workers, on all nodes. */
  readonly client_count: number
  readonly paused: boolean
  readonly topic_paused: boolean
  /** When its hold ends; null without one. */
  readonly held_until: number | null
  /** When its rate lets the next waiting job start; null unless jobs are waiting for that. */
  readonly rate_limited_until: number | null
}

/** `GET /api/summary/queues`, served from the last sample. */
export interface QueueSummaries {
  readonly queues: readonly QueueRow[]
  readonly sampled_at: number
  readonly message: string
}

/** What nsqd knows of a job's life. A field is absent if it does not apply or is unknown. */
export interface JobFacts {
  readonly state: JobState
  readonly publish_id?: string | undefined
  /** Present for a parent. In a list, only while it waits for them. */
  readonly children?: ChildCounts | undefined
  /** How a finished job has ended: `completed`, or the reason for its removal. */
  readonly outcome?: string | undefined
  readonly added?: number | undefined
  /** Present if runs have ended with their worker, and so have used no attempt. */
  readonly interruptions?: number | undefined
  /** Present if the record is of a dead job that was retried, or of a rerun. */
  readonly repeat?: 'retry' | 'rerun' | undefined
  /** When its current or last attempt began. */
  readonly started?: number | undefined
  /** When it was finished, removed or dead-lettered. */
  readonly finished?: number | undefined
  /** How the last attempt of a dead job failed. */
  readonly why?: string | undefined
  /** The last error of a dead letter, or of a job that waits for a retry. */
  readonly error?: string | undefined
}

/** A message, a dead letter or a finished job's record. `id` is that of the message in each case. */
export interface ListedJob extends Omit<PeekedMessage, 'state'>, JobFacts {}

/** `GET /api/messages?topic=&channel=[&state=][&where=][&name=][&search=][&error=][&limit=][&after=]` */
export interface JobPage {
  /** Oldest first, except that finished jobs are newest first. */
  readonly messages: readonly ListedJob[]
  /** The `after` of the next page; absent on the last. */
  readonly next?: string
  /** False if matching messages may be missing from the page. `message` says why. */
  readonly complete: boolean
  readonly message: string
}

/** Names a job, in the query of `GET /api/job` and in the address of its page. */
export interface JobAddress {
  readonly topic: string
  readonly channel: string
  /** The id that it was added with, or else its message id. */
  readonly id: string
  /** A message id, which selects one of the jobs that have had this id. The latest by default. */
  readonly run?: string | undefined
  /** The nsqd that is meant if several have the message id. */
  readonly node?: string | undefined
}

export interface JobDetail extends JobFacts {
  readonly node: string
  /** The message id. */
  readonly id: string
  /** Whether the job's id has since been given to another message. */
  readonly superseded: boolean
  readonly attempts?: number | undefined
  /** When a deferred job comes due, or a running one times out. */
  readonly due?: number | undefined
  /** The worker that runs it, or that ran it last. */
  readonly client?: string | undefined
  readonly stack?: string | undefined
  /** True for a running job that is cancelled. */
  readonly stopping?: boolean | undefined
  /** What the current run has last reported, as JSON text. */
  readonly progress_json?: string | undefined
  /** JSON text. Empty if the handler has returned nothing. */
  readonly result_json?: string | undefined
  /** Why the handler's result could not be stored. */
  readonly result_error?: string | undefined
  /** The earlier job with this id, for whose run this one waits. `id` is its message id. */
  readonly running?: { readonly id: string; readonly client?: string | undefined } | undefined
  /** The id of a child's parent. */
  readonly parent?: string | undefined
  /** Absent if nsqd no longer has the data. */
  readonly content?:
    | Pick<PeekedMessage, 'headers' | 'body_base64' | 'body_bytes' | 'truncated'>
    | undefined
}

/** `GET /api/job` */
export interface FoundJob {
  readonly job: JobDetail | null
  /** False if a node or partition was not searched, which may have the job or a later one with its id. */
  readonly complete: boolean
  readonly message: string
}

/** `id` is its message id, and `state` is as in a job call. */
export type ChildJob = Pick<
  JobView,
  'id' | 'state' | 'name' | 'error' | 'result_json' | 'progress_json'
>

/** `GET /api/children?topic=&channel=&id=[&node=][&after=]`, with the parent's message id. */
export interface ChildPage {
  readonly children: readonly ChildJob[]
  readonly next?: string | undefined
  readonly message: string
}

/** `GET /api/dead/groups?topic=&channel=[&where=]` */
export interface DeadGroupList extends DeadGroups {
  readonly message: string
}

/** `GET /api/queue-schedules?topic=[&prefix=][&after=]` */
export interface QueueSchedules extends SchedulePageView {
  readonly message: string
}

/** `POST /api/rerun`: adds a finished job to its channel again. */
export interface RerunRequest {
  readonly topic: string
  readonly channel: string
  /** The message id of the run to repeat. */
  readonly id: string
  readonly node?: string
}
