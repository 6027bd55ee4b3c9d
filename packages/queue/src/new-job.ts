// Turns the arguments of an add into a job that can be sent or written to the outbox.

import { randomUUID } from 'node:crypto'

import { ArgumentError } from '@tsq/client'
import type { JobWrite } from '@tsq/outbox'
import {
  ALLOW_FAILED_CHILDREN_HEADER,
  MAX_CHILDREN,
  MAX_PRIORITY,
  RUN_TIME_HEADER,
  dueHeaders,
  SKIP_HEADER,
} from '@tsq/protocol'
import { isOptions, kindOf, plainTime } from '@tsq/protocol/calls'

import { CHILD_ADVICE } from './arguments/advice.ts'
import { delayMsOf, plainDelay } from './arguments/delay.ts'
import { warnOfMissingPart } from './arguments/likely-mistakes.ts'
import { RUN_TIME_SYNTAX, runTimeOf } from './arguments/run-time.ts'
import type { QueueConnector } from './connector.ts'
import type { OnDemandSetting } from './on-demand-settings.ts'
import { checkNames, checkText, invalidArgument, jsonOf, refuse } from './options.ts'
import { RETRY_SYNTAX, retryOf, warnOfRetryAsCount } from './retry.ts'
import type { ChildOptions, JobOptions } from './types.ts'

export const JOB_OPTIONS =
  'name id reuseId skipIfTaken delay key replace priority attempts retry maxRunTime children allowFailedChildren'.split(
    ' ',
  )
const CHILD_FIELDS = 'data name delay key priority attempts retry maxRunTime'.split(' ')
const MAX_ATTEMPTS = 65_535
/** The headers that nsqd reads only with a setting. */
const SETTING_FOR: Readonly<Record<string, OnDemandSetting>> = {
  '##priority': 'priorities',
  '##max_attempts': 'message_retries',
  '##retry': 'message_retries',
}

export interface NewJob extends JobWrite {
  readonly body: string
  /** Whether the queue made up a random id, in which case no other job can have it. */
  readonly hasGeneratedId: boolean
  /** Their ids are not used, since nsqd names a child. */
  readonly children?: readonly NewJob[] | undefined
}

/** @throws {ArgumentError} */
export function newJob(connector: QueueConnector, data: unknown, options: JobOptions): NewJob {
  const { id, key, replace = false, reuseId = false, skipIfTaken = false } = options
  if (id !== undefined) checkLabel('id', id)
  if (key !== undefined) checkLabel('key', key)
  if (typeof replace !== 'boolean' && replace !== 'after')
    refuse("replace must be true, false or 'after'")
  if (typeof reuseId !== 'boolean') refuse('reuseId must be true or false')
  if (typeof skipIfTaken !== 'boolean') refuse('skipIfTaken must be true or false')
  if (skipIfTaken && replace) refuse('give either skipIfTaken or replace')
  if (skipIfTaken && id === undefined) refuse('skipIfTaken needs an id')
  if (replace && id === undefined) refuse('replace needs an id')
  if (reuseId && id === undefined) refuse('reuseId needs an id')
  const body = bodyOf(connector, data)
  const job: NewJob = {
    action: replace ? 'replace' : 'add',
    id: id ?? randomUUID(),
    hasGeneratedId: id === undefined,
    body,
    key,
    ...deliveryOf(connector, options),
  }
  const { children, allowFailedChildren = false } = options
  if (typeof allowFailedChildren !== 'boolean') refuse('allowFailedChildren must be true or false')
  if (allowFailedChildren && children === undefined) refuse('allowFailedChildren needs children')
  if (children === undefined) return job
  if (options.delay !== undefined)
    refuse('a job with children runs when they have ended; give the delay to the children')
  if (!Array.isArray(children) || children.length > MAX_CHILDREN)
    refuse(`children must be an array of up to ${MAX_CHILDREN} jobs, each as { data, name }`)
  return { ...job, children: Array.from(children, (child) => newChild(connector, child)) }
}

function newChild(connector: QueueConnector, child: ChildOptions): NewJob {
  if (!isOptions(child)) refuse(`children takes each job as { data, name }, not ${kindOf(child)}`)
  checkNames(child, CHILD_FIELDS, CHILD_ADVICE)
  const { data, key } = child as ChildOptions
  if (data === undefined)
    refuse('the data of a child cannot be undefined; children takes each job as { data, name }')
  if (key !== undefined) checkLabel('key', key)
  const body = bodyOf(connector, data)
  return { action: 'add', id: '', hasGeneratedId: true, body, key, ...deliveryOf(connector, child) }
}

function bodyOf({ maxMessageBytes: max }: QueueConnector, data: unknown): string {
  const body = jsonOf(data)
  if (3 * body.length > max && Buffer.byteLength(body) > max) {
    const text = `job too big ${Buffer.byteLength(body)} > ${max} (see the option maxMessageBytes)`
    throw new ArgumentError('ERR_BODY_TOO_BIG', text)
  }
  return body
}

/** The jobs, each followed by its children. */
export function withChildren(jobs: readonly NewJob[]): readonly NewJob[] {
  if (jobs.every(({ children }) => children === undefined)) return jobs
  return jobs.flatMap((job) => [job, ...(job.children ?? [])])
}

/** Whether a job is sent as a call over HTTP, and so does not keep its place among publishes. */
export function isSentAsCall({ action, children }: NewJob): boolean {
  return action === 'replace' || children !== undefined
}

/** The delay and the headers that stand for a job's options. @throws {ArgumentError} */
export function deliveryOf(
  connector: QueueConnector,
  options: JobOptions,
): Pick<NewJob, 'delayMs' | 'headers'> {
  const { delay } = options
  const delayMs = delay === undefined ? undefined : delayMsOf(delay, connector.nowMs) || undefined
  return { delayMs, headers: headersOf(connector, options) }
}

/** Undefined for a job without any, so that it can be sent in a batch. */
function headersOf(
  connector: QueueConnector,
  options: JobOptions,
): Record<string, string> | undefined {
  const { name, priority = 0, attempts } = options
  const delay = plainDelay(options.delay)
  const retry = plainTime('retry', options.retry, invalidArgument)
  const maxRunTime = plainTime('maxRunTime', options.maxRunTime, invalidArgument)
  let headers: Record<string, string> | undefined
  if (name !== undefined) {
    checkText('name', name)
    headers = { name }
  }
  if (options.reuseId) headers = { ...headers, '##reuse': 'true' }
  if (options.skipIfTaken) headers = { ...headers, [SKIP_HEADER]: 'true' }
  if (options.allowFailedChildren) headers = { ...headers, [ALLOW_FAILED_CHILDREN_HEADER]: 'true' }
  if (options.replace === 'after') headers = { ...headers, '##after': 'true' }
  // A delay counts from the job's arrival, so jobs with one due time would lose their order.
  // A time that has passed is sent too, since nsqd compares it with that of the id's holder.
  if (delay instanceof Date)
    headers = { ...headers, ...dueHeaders(delay.getTime(), connector.nowMs) }
  if (priority !== 0) {
    checkInteger('priority', priority, -MAX_PRIORITY, MAX_PRIORITY)
    headers = { ...headers, '##priority': String(priority) }
  }
  if (attempts !== undefined) {
    checkInteger('attempts', attempts, 1, MAX_ATTEMPTS)
    headers = { ...headers, '##max_attempts': String(attempts) }
  }
  if (retry !== undefined) {
    headers = { ...headers, '##retry': retryOf(retry) ?? refuse(RETRY_SYNTAX) }
    warnOfRetryAsCount(retry, attempts)
  }
  if (maxRunTime !== undefined)
    headers = { ...headers, [RUN_TIME_HEADER]: runTimeOf(maxRunTime) ?? refuse(RUN_TIME_SYNTAX) }
  return headers
}

function checkLabel(option: string, text: string): void {
  checkText(option, text)
  warnOfMissingPart(option, text)
}

function checkInteger(name: string, value: number, min: number, max: number): void {
  if (!Number.isInteger(value) || value < min || value > max)
    refuse(
      `${name} must be an integer from ${min} to ${max}${typeof value === 'number' ? '' : `, not ${kindOf(value)}`}`,
    )
}

/** The settings without which nsqd would ignore some option of these jobs. */
export function settingsFor(jobs: readonly NewJob[]): Set<OnDemandSetting> | undefined {
  let settings: Set<OnDemandSetting> | undefined
  for (const { headers } of withChildren(jobs)) {
    for (const name in headers) {
      const setting = SETTING_FOR[name]
      if (setting !== undefined) (settings ??= new Set()).add(setting)
    }
  }
  return settings
}
