// The calls about the schedules that a queue stores, as the JSON of `POST /calls`.
// See docs/reference/job-calls.md#schedules. All times are in Unix milliseconds.

/** This leaves room for the due time in the id of a job. */
export const MAX_SCHEDULE_ID_BYTES = 200

interface Call {
  readonly topic: string
  /** A channel that must exist. */
  readonly channel?: string | undefined
  readonly timeout_ms?: number | undefined
  readonly each_node?: boolean | undefined
}

/** When a schedule is due and what its jobs are, with the fields of `PUT /schedule`. */
export interface ScheduleFields {
  readonly body: string
  readonly cron?: string | undefined
  readonly zone?: string | undefined
  readonly every?: string | undefined
  readonly missed?: 'once' | 'skip' | 'all' | undefined
  readonly max_missed?: number | undefined
  /** Gives each job the schedule's id, which it should equal. A due time is skipped while such a job is pending. */
  readonly id?: string | undefined
  readonly key?: string | undefined
  readonly job_name?: string | undefined
  readonly priority?: number | undefined
  readonly max_attempts?: number | undefined
  readonly retry?: string | undefined
  readonly max_run_time?: string | undefined
}

export interface SetScheduleCall extends Call {
  readonly op: 'schedule'
  readonly id: string
  readonly definition: ScheduleFields
  /** For a schedule that comes from elsewhere: those of its {@link ScheduleView}. Ignored if the id exists. */
  readonly next?: number | undefined
  readonly last?: number | undefined
  readonly skipped?: number | undefined
  readonly token?: string | undefined
}

export interface UnscheduleCall extends Call {
  readonly op: 'unschedule'
  readonly id: string
  readonly token?: string | undefined
}

export interface FindScheduleCall extends Call {
  readonly op: 'find_schedule'
  readonly id: string
}

export interface ListSchedulesCall extends Call {
  readonly op: 'list_schedules'
  readonly prefix?: string | undefined
  readonly limit?: number | undefined
  /** An id. The page begins with the next one. */
  readonly after?: string | undefined
}

export type ScheduleCall = SetScheduleCall | UnscheduleCall | FindScheduleCall | ListSchedulesCall

export type ScheduleResult = 'added' | 'replaced' | 'unchanged' | 'removed' | 'found' | 'not_found'

export interface ScheduleView {
  readonly id: string
  readonly definition: ScheduleFields
  /** The oldest due time that has not run yet. Absent if there is none. */
  readonly next?: number | undefined
  /** The last due time that has made a job. */
  readonly last?: number | undefined
  /** How often it has skipped: once for each due time at which its job was pending, and once for each outage after which it has left runs out. Absent for 0. */
  readonly skipped?: number | undefined
  /** Whether a declaration has made it. `schedule` and `unschedule` are then refused. */
  readonly declared?: true | undefined
  /** Whether an operator has paused it. It has no `next` then. */
  readonly paused?: true | undefined
}

export interface SchedulePageView {
  /** In the order of their ids. */
  readonly schedules: readonly ScheduleView[]
  /** The `after` of the next page. Absent on the last one. */
  readonly next?: string | undefined
  /** How many schedules have the prefix, on all pages together. */
  readonly total: number
}

const OPS: ReadonlySet<string> = new Set<ScheduleCall['op']>([
  'schedule',
  'unschedule',
  'find_schedule',
  'list_schedules',
])

export function isScheduleCall<C extends { readonly op: string }>(
  call: C,
): call is Extract<C, { readonly op: ScheduleCall['op'] }> {
  return OPS.has(call.op)
}
