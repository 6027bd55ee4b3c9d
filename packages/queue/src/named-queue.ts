// The types of a queue whose jobs have a data type for each name.

import type { EventEmitter } from 'node:events'

import type { Schema } from '@tsq/client'

import { Queue } from './queue.ts'
import type { ScheduleResult } from './schedule-types.ts'
import type { JobPage, ListOptions } from './support-types.ts'
import type {
  AddOptions,
  AddResult,
  CheckedQueueOptions,
  ChildOptions,
  FoundJob,
  Job,
  JobOptions,
  QueueEvents,
  QueueOptions,
  QueueSchedule,
  QueueWorker,
  WorkOptions,
} from './types.ts'

/** A job with one of the names. Checking its `name` narrows its `data`. */
export type NamedJob<Jobs, Name extends keyof Jobs = keyof Jobs> = {
  [N in Name]: Job<Jobs[N]> & { readonly name: N }
}[Name]

/** A name with its data. */
export type NamedData<Jobs> = {
  [N in keyof Jobs]: { readonly name: N; readonly data: Jobs[N] }
}[keyof Jobs]

/** A job that was looked up. Checking its `name` narrows its `data`. nsqd may no longer have either, and other code may have added any name. */
export type FoundNamedJob<Jobs> = FoundJob<Jobs[keyof Jobs]> &
  (
    | { [N in keyof Jobs]: { readonly name: N; readonly data: Jobs[N] | undefined } }[keyof Jobs]
    | { readonly name?: string; readonly data: undefined }
  )

/** For each name, the data that its schema takes (`input`) or returns (`output`). */
export type JobsOf<
  Schemas extends Readonly<Record<string, Schema>>,
  Side extends 'input' | 'output' = 'input',
> = {
  [N in keyof Schemas]: NonNullable<Schemas[N]['~standard']['types']>[Side]
}

export interface NamedQueueOptions<Jobs> extends Omit<QueueOptions<Jobs[keyof Jobs]>, 'schedules'> {
  /** Like `schema`, with one for each name. A job with another name cannot be added. */
  readonly schemas?: { readonly [N in keyof Jobs]: Schema<unknown, Jobs[N]> } | undefined
  readonly schedules?: Readonly<Record<string, QueueSchedule & NamedData<Jobs>>> | undefined
}

/** `Parsed` is the data that handlers get. It differs from `Jobs` if a schema transforms it. */
export interface NamedQueue<Jobs, Parsed = Jobs>
  extends
    Omit<
      Queue<Jobs[keyof Jobs]>,
      'add' | 'addBulk' | 'work' | 'find' | 'list' | 'schedule' | keyof EventEmitter
    >,
    EventEmitter<QueueEvents<unknown, NamedJob<Parsed>>> {
  add<Name extends keyof Jobs>(
    data: Jobs[Name],
    options: AddOptions<ChildOptions & NamedData<Jobs>> & { readonly name: Name },
  ): Promise<AddResult>
  addBulk(
    jobs: readonly (JobOptions<ChildOptions & NamedData<Jobs>> & NamedData<Jobs>)[],
    options?: Pick<AddOptions, 'transaction'>,
  ): Promise<AddResult[]>
  work(
    handler:
      | ((job: NamedJob<Parsed>) => unknown)
      | { readonly [Name in keyof Parsed]: (job: NamedJob<Parsed, Name>) => unknown },
    options?: WorkOptions,
  ): QueueWorker
  schedule(id: string, options: QueueSchedule & NamedData<Jobs>): Promise<ScheduleResult>
  find(id: string): Promise<FoundNamedJob<Jobs> | undefined>
  list(
    options?: ListOptions,
  ): Promise<Omit<JobPage, 'jobs'> & { readonly jobs: FoundNamedJob<Jobs>[] }>
}

/**
 * {@link Queue} itself, typed with the data of each job name. With the option `schemas`, the types
 * are inferred from those.
 *
 * ```ts
 * const mail = new NamedQueue<{ welcome: { to: string }; digest: { week: number } }>('mail')
 * await mail.add({ week: 7 }, { name: 'digest' })
 * mail.work({ welcome: ({ data }) => greet(data.to), digest: ({ data }) => sum(data.week) })
 * ```
 */
export const NamedQueue = Queue as unknown as {
  // With two type parameters, this signature does not compete for `extends NamedQueue<Jobs>`.
  new <Schemas extends Readonly<Record<string, Schema>>, Jobs extends JobsOf<Schemas>>(
    name: string,
    options: NoInfer<Omit<NamedQueueOptions<Jobs>, 'schemas' | 'settings'>> &
      Pick<CheckedQueueOptions, 'settings'> & { readonly schemas: Schemas },
  ): NamedQueue<Jobs, JobsOf<Schemas, 'output'>>
  new <Jobs extends object>(
    name: string,
    options?: Omit<NamedQueueOptions<NoInfer<Jobs>>, 'settings'> &
      Pick<CheckedQueueOptions, 'settings'>,
  ): NamedQueue<Jobs>
}
