// The public types for the schedules that a queue stores.

import type { PlainTimes } from '@tsq/protocol/calls'

import type { QueueSchedule } from './types.ts'

/** `unchanged` means that the queue has this schedule already, with the same options. */
export type ScheduleResult = 'added' | 'replaced' | 'unchanged'
export type UnscheduleResult = 'removed' | 'not_found'

export interface FoundSchedule<Input = unknown> {
  readonly id: string
  /** As `schedule()` takes them. */
  readonly options: PlainTimes<Omit<QueueSchedule, 'data'>> & { readonly data: Input }
  /** The next due time. It is in the past while a run is late, and undefined if there is none. */
  readonly next: Date | undefined
  /** The last due time that has added a job. */
  readonly last: Date | undefined
  /** How often it has skipped: once for each due time at which its job was pending, and once for each outage after which it has left runs out. */
  readonly skipped: number
  /** Whether it comes from the option `schedules`. Its id then begins with the queue's name and a dot. */
  readonly declared: boolean
  /** Whether an operator has paused it. */
  readonly paused: boolean
}

export interface ListSchedulesOptions {
  /** Only the schedules whose id begins with this. */
  readonly prefix?: string | undefined
  /** The size of the page, up to 1,000; 100 by default. */
  readonly limit?: number | undefined
  /** The `next` of the previous page. */
  readonly after?: string | undefined
}

export interface SchedulePage<Input = unknown> {
  /** In the order of their ids. */
  readonly schedules: FoundSchedule<Input>[]
  /** Pass it as `after` for the next page. Undefined on the last one. */
  readonly next: string | undefined
  /** How many schedules have the prefix, on all pages together. */
  readonly total: number
}
