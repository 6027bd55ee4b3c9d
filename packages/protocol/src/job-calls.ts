// The calls that nsqd answers about jobs, and their replies, as the JSON of `POST /calls`.
// See docs/reference/job-calls.md. All times are in Unix milliseconds.

import type { ChildCounts, ChildJob } from './job-children.ts'
import type {
  ScheduleCall,
  SchedulePageView,
  ScheduleResult,
  ScheduleView,
} from './schedule-calls.ts'

/** The feature in `/info` of an nsqd that answers these calls. */
export const CALLS_FEATURE = 'calls'
export const CALLS_PATH = '/calls'
export const MAX_CALLS_PER_REQUEST = 256
/** The size up to which a request may have several calls. A larger call is sent by itself. */
export const MAX_SHARED_REQUEST_BYTES = 256 * 1024
export const MAX_CALL_TIMEOUT_MS = 30_000

interface Call {
  readonly topic: string
  /** How long nsqd may take before it replies `unknown`. The default is the maximum. */
  readonly timeout_ms?: number | undefined
  /** The caller asks each node that does not replicate, and merges their replies. */
  readonly each_node?: boolean | undefined
}

/** What a reply shows of a job besides its state. */
interface Content {
  /** Shows the name, key, priority and this many bytes of the body. */
  readonly max_bytes?: number | undefined
  /** With `max_bytes`, also shows all headers. */
  readonly headers?: boolean | undefined
}

/** Exactly one of the ids is given. */
interface ById extends Call, Content {
  /** A publish id, or else a message id. */
  readonly id?: string | undefined
  readonly publish_id?: string | undefined
  readonly message_id?: string | undefined
}

interface Change {
  /** Unique to this call, and the same in each repetition of it. */
  readonly token?: string | undefined
}

export interface FindCall extends ById {
  readonly op: 'find'
  readonly channel?: string | undefined
}

export interface CancelCall extends ById, Change {
  readonly op: 'cancel'
  /** The channel that the reply describes. The job is removed from every channel. */
  readonly channel?: string | undefined
  readonly dry_run?: boolean | undefined
  /** Also stops a job that is running. */
  readonly running?: boolean | undefined
}

export interface PromoteCall extends ById, Change {
  readonly op: 'promote'
  readonly channel?: string | undefined
}

/** The calls for a job that has ended. */
export interface EndedJobCall extends ById, Change {
  readonly op: 'retry' | 'rerun' | 'drop'
  readonly channel: string
}

/** A call that stores a job. */
interface NewJob extends Call, Change {
  /** A channel that must exist. */
  readonly channel?: string | undefined
  /** A publish id. */
  readonly id: string
  readonly body?: string | undefined
  readonly body_base64?: string | undefined
  /** The text of a JSON object, so that large integers keep their digits. */
  readonly headers_json?: string | undefined
  readonly key?: string | undefined
  readonly delay_ms?: number | undefined
  readonly ttl_ms?: number | undefined
  /** The job waits until these have ended. It then takes neither `delay_ms` nor `ttl_ms`. */
  readonly children?: readonly ChildJob[] | undefined
  /** The job runs even if some of its children have failed. */
  readonly allow_failed_children?: boolean | undefined
}

export interface AddCall extends NewJob {
  readonly op: 'add'
  /** A job whose id is taken is a duplicate, and is not refused, even if its content differs. */
  readonly skip_if_taken?: boolean | undefined
}

export interface ReplaceCall extends NewJob {
  readonly op: 'replace'
  readonly after_run?: boolean | undefined
  /** Replaces only the waiting or delayed job with this message id. */
  readonly if_id?: string | undefined
}

export interface CountsCall extends Call {
  readonly op: 'counts'
  readonly channel: string
}

export interface ListCall extends Call, Content {
  readonly op: 'list'
  readonly channel: string
  readonly state?: 'pending' | 'waiting' | 'delayed' | 'running' | 'dead' | 'finished' | undefined
  readonly where?: string | undefined
  readonly name?: string | undefined
  readonly limit?: number | undefined
  readonly after?: string | undefined
}

/** A page of a job's children, in the order in which they were given. */
export interface ChildrenCall extends ById {
  readonly op: 'children'
  readonly channel: string
  readonly limit?: number | undefined
  readonly after?: string | undefined
}

export type JobCall =
  | AddCall
  | ChildrenCall
  | FindCall
  | CancelCall
  | PromoteCall
  | EndedJobCall
  | ReplaceCall
  | CountsCall
  | ListCall
  | ScheduleCall

/** A job is `finished` only if a handler is known to have succeeded. */
export type JobState =
  | 'waiting'
  | 'delayed'
  | 'running'
  | 'finished'
  | 'finished_or_removed'
  | 'dead'
  | 'cancelled'
  | 'replaced'
  | 'expired'
  | 'dropped'

/** A job in one channel. */
export interface JobView {
  /** The id that the call gave. In a list, the publish id, or else the message id. */
  readonly id: string
  /** For an ended job, the id of the original message, not of its dead letter or record. */
  readonly message_id: string
  readonly state: JobState
  /** Present if the call has named no channel, unless the job waits in its topic. */
  readonly channel?: string | undefined
  /** `completed` if the state is `finished`, and `unknown` if it is `finished_or_removed`. */
  readonly outcome?: 'completed' | 'unknown' | undefined
  /** Absent if the job waits in its topic, or has finished without a record. */
  readonly attempts?: number | undefined
  readonly interruptions?: number | undefined
  readonly repeat?: 'retry' | 'rerun' | undefined
  readonly added?: number | undefined
  readonly started?: number | undefined
  /** When a delayed job is due, or when a running one times out. A job that waits for children has none. With `max_bytes`, a job that waits in its topic has the end of its delay. */
  readonly due?: number | undefined
  readonly died?: number | undefined
  /** Present if the job has a finished record. */
  readonly finished?: number | undefined
  /** The consumer that runs the job, or that ran it last if it is dead or has a record. */
  readonly worker?: string | undefined
  /** How the last run of a dead job has failed. */
  readonly why?: string | undefined
  readonly error?: string | undefined
  /** True for a running job that is cancelled, until its run ends. */
  readonly stopping?: boolean | undefined
  /** With `max_bytes`: what the current run has last reported. */
  readonly progress_json?: string | undefined
  /** With `max_bytes`: the whole result. Empty if the handler has returned nothing. */
  readonly result_json?: string | undefined
  /** With `max_bytes`: why the handler's result could not be stored. */
  readonly result_error?: string | undefined
  /** Present while the job waits for its children. With `max_bytes`, present for every parent. */
  readonly children?: ChildCounts | undefined
  /** With `max_bytes`: the id of a child's parent. */
  readonly parent?: string | undefined
  readonly name?: string | undefined
  readonly key?: string | undefined
  readonly priority?: number | undefined
  /** The body, if it is complete and valid UTF-8. */
  readonly body?: string | undefined
  /** Any other body, truncated to `max_bytes`. */
  readonly body_base64?: string | undefined
  /** The size of the whole body. */
  readonly body_bytes?: number | undefined
  readonly headers_json?: string | undefined
  /** When the job's message was published, while the topic's log has it. */
  readonly published?: number | undefined
  /** True while the topic's log has the job's message. In a list, only pending jobs have it. */
  readonly stored?: boolean | undefined
  /** The HTTP address of the node that has the job. Present if the topic is replicated. */
  readonly node?: string | undefined
  /** The earlier job with this id, whose run this job waits for. */
  readonly running?: JobView | undefined
}

/** The word that the libraries return for a call. */
export type JobResult =
  | 'cancelled'
  | 'stopping'
  | 'promoted'
  | 'retried'
  | 'dropped'
  | 'added'
  | 'duplicate'
  | 'replaced'
  | 'changed'
  | 'waiting'
  | 'delayed'
  | 'running'
  | 'dead'
  | 'finished'
  | 'finished_or_removed'
  | 'not_found'

export interface JobCountsView {
  readonly waiting: number
  readonly delayed: number
  /** How many of the delayed jobs wait for their children. Absent if none does. */
  readonly waiting_for_children?: number | undefined
  readonly running: number
  readonly dead: number
  /** Present if the channel keeps finished records. */
  readonly finished?: number | undefined
  readonly paused: boolean
}

export interface JobPageView {
  readonly jobs: readonly JobView[]
  /** The `after` of the next page. Absent on the last one. */
  readonly next?: string | undefined
  readonly complete: boolean
  readonly warnings: readonly string[]
  /** For `children`, if one of them is pending: for how long their parent's handler should postpone its job. */
  readonly wait_ms?: number | undefined
}

/** A reply that answers its call. */
export interface JobAnswer {
  /** `done`: this call has made its change, now or in an earlier attempt with its token. */
  readonly outcome: 'done' | 'unchanged' | 'absent'
  /** `node`: other nodes may have more. That occurs only with `each_node`. */
  readonly scope: 'cluster' | 'node'
  /** Present for every call but `counts` and the lists. */
  readonly result?: JobResult | ScheduleResult | undefined
  readonly job?: JobView | undefined
  /** For a `find` without a channel: the job in each channel. */
  readonly jobs?: readonly JobView[] | undefined
  /** The message that a call has cancelled or promoted, or that `add` or `replace` has stored. */
  readonly message_id?: string | undefined
  /** The channels in which `cancel` or `promote` has made its change. */
  readonly channels?: readonly string[] | undefined
  /** For `cancel` with `running`: the channels in which the job's handler is told to stop. */
  readonly stopping?: readonly string[] | undefined
  /** For `cancel`: the other channels that have the job in flight, or have finished it. */
  readonly late?: readonly string[] | undefined
  /** For an absent job: the topic has its message, but the channel's filter rejects it. */
  readonly filtered?: boolean | undefined
  /** For `counts` and an absent job: the time since which the finished records are complete. */
  readonly records_since?: number | undefined
  readonly counts?: JobCountsView | undefined
  readonly page?: JobPageView | undefined
  readonly schedule?: ScheduleView | undefined
  readonly schedule_page?: SchedulePageView | undefined
  /** For `schedule`: how its pattern or zone may differ from what was meant. */
  readonly warnings?: readonly string[] | undefined
}

/** nsqd cannot tell. The call may be repeated with the same token. */
export interface JobUnknown {
  readonly outcome: 'unknown'
  /** `node`: this node does not replicate, and other nodes may have the job. */
  readonly scope: 'cluster' | 'node'
  readonly code: string
  /** For people: what could not be asked or confirmed. */
  readonly detail: string
  readonly may_have_changed: boolean
}

/** Nothing has changed. The status and the code are those of the call's own HTTP route. */
export interface JobRefusal {
  readonly outcome: 'refused'
  readonly status: number
  readonly code: string
  readonly detail?: string | undefined
}

export type JobReply = JobAnswer | JobUnknown | JobRefusal

export interface CallsRequest {
  readonly calls: readonly JobCall[]
}

export interface CallsResponse {
  /** In the order of the calls. `again` stands for a call that would have delayed the others. */
  readonly replies: readonly (JobReply | { readonly outcome: 'again' })[]
}

/** Only calls of one kind share a request, because a change waits for the disk and a read does not. */
export function kindOfCall({ op }: JobCall): 'read' | 'change' | 'list' {
  if (op === 'list' || op === 'list_schedules' || op === 'children') return 'list'
  return op === 'find' || op === 'counts' || op === 'find_schedule' ? 'read' : 'change'
}

export function isPendingState(state: JobState | undefined): boolean {
  return state === 'waiting' || state === 'delayed' || state === 'running'
}

/** Whether one node's answer about a job holds whatever the other nodes have. */
export function isDecisive({ outcome, job }: JobAnswer): boolean {
  return outcome === 'done' || isPendingState(job?.state)
}

/**
 * Chooses among the answers of several nodes to one call by id. Unless the result
 * {@link isDecisive}, it holds only if every node has answered.
 *
 * @param answers at least one.
 */
export function chooseAnswer<A extends JobAnswer>(answers: readonly A[]): A {
  return answers.reduce((best, one) => (compareAnswers(one, best) > 0 ? one : best))
}

function compareAnswers(a: JobAnswer, b: JobAnswer): number {
  return (
    rankOf(a) - rankOf(b) ||
    timeOf(a) - timeOf(b) ||
    // In a tie a dead job counts as the earlier one, so that a retry cannot run it after its successor.
    Number(b.job?.state === 'dead') - Number(a.job?.state === 'dead') ||
    // Of jobs without a time, the one that is not known to have completed may be the latest.
    Number(a.job?.outcome === 'unknown') - Number(b.job?.outcome === 'unknown')
  )
}

function rankOf({ outcome, job, filtered }: JobAnswer): number {
  if (outcome === 'done') return 5
  if (job === undefined) return filtered === true ? 1 : 0
  if (job.state === 'running') return 3
  return isPendingState(job.state) ? 4 : 2
}

/** A job without any known time sorts as the latest, since it may be. */
function timeOf({ job, records_since: recordsSince }: JobAnswer): number {
  if (job === undefined) return recordsSince ?? 0
  return job.finished ?? job.died ?? job.published ?? Number.MAX_SAFE_INTEGER
}
