// The refusal of jobs and events whose ids belong to other content, in the words of this library.

import { isDeepStrictEqual } from 'node:util'

import { IdTakenError } from '@tsq/client'
import type { JobRow } from '@tsq/outbox'
import {
  type ChildJob,
  DUE_HEADER,
  DUE_IN_HEADER,
  FAMILY_HEADER,
  isOtherDueTime,
  parseExactJson,
  parseFamily,
  SKIP_HEADER,
} from '@tsq/protocol'

import { isRefusedWith } from './connection/failures.ts'
import type { NewJob } from './new-job.ts'
import type { AddResult } from './types.ts'

const JOB_ADVICE =
  'give the job another id, or pass skipIfTaken: true to skip it, replace: true to replace the earlier job, or reuseId: true to use an id again once its job has ended'
const EVENT_ADVICE =
  'give each event its own id, as by adding its type, or pass skipIfTaken: true to skip this one; only the jobs of a Queue can replace another or reuse its id'

/** Stands in for the result of a refused job, until all jobs of its call have been sent. */
export interface Taken {
  readonly id: string
  readonly status: 'taken'
}

/** An error handler for the add of one job. It rethrows any error but a taken id. */
export function asTaken(id: string, error: unknown): Taken {
  if (error instanceof IdTakenError || isRefusedWith(error, 'ID_TAKEN'))
    return { id, status: 'taken' }
  throw error
}

/** The results of a call. @throws {IdTakenError} for all of its jobs that were refused. */
export function unlessTaken(results: readonly (AddResult | Taken)[]): AddResult[] {
  if (results.every(({ status }) => status !== 'taken')) return results as AddResult[]
  const indexes = [...results.keys()].filter((index) => results[index]!.status === 'taken')
  const ids = indexes.map((index) => results[index]!.id)
  throw new IdTakenError({ ids, indexes, count: results.length }, 'job', JOB_ADVICE)
}

/** Words a producer's refusal of an id for an event bus. Other errors are returned unchanged. */
export function asEventError(error: unknown): unknown {
  if (!(error instanceof IdTakenError)) return error
  const { ids, indexes, address } = error
  return new IdTakenError({ ids, indexes, count: 1 }, 'event', EVENT_ADVICE, { address })
}

/** What nsqd compares of two jobs with one id. */
interface Content {
  readonly data: unknown
  readonly name: unknown
  readonly key: unknown
  readonly children?: readonly Content[] | undefined
}

/** A job that holds an id. */
export interface Holder {
  readonly content: Content
  readonly headers: Readonly<Record<string, unknown>>
}

export function holderOfJob(job: NewJob): Holder {
  return { content: contentOfJob(job), headers: job.headers ?? {} }
}

export function holderOfRow(row: JobRow): Holder {
  return { content: contentOfRow(row), headers: row.headers }
}

function contentOfJob({ body, headers, key, children }: NewJob): Content {
  return { data: dataOf(body), name: headers?.['name'], key, children: children?.map(contentOfJob) }
}

function contentOfRow({ body = '', headers, key }: JobRow): Content {
  const family = FAMILY_HEADER in headers ? parseFamily(body) : undefined
  const children = family?.children.map(contentOfChild)
  return { data: dataOf(family?.body ?? body), name: headers['name'], key, children }
}

function contentOfChild({ body = '', headers_json: json = '{}' }: ChildJob): Content {
  const { name, '##key': key } = JSON.parse(json) as Record<string, unknown>
  return { data: dataOf(body), name, key, children: undefined }
}

/** A row that was inserted by SQL need not be JSON, and then equals no job. */
function dataOf(body: string): unknown {
  try {
    return parseExactJson(body)
  } catch {
    return undefined
  }
}

/** Applies nsqd's rule to an add whose id belongs to a row in the outbox, which nsqd has not seen yet. */
export function isDuplicateOf(held: Holder, job: NewJob): boolean {
  const { headers = {} } = job
  if (SKIP_HEADER in headers || '##reuse' in headers) return true
  return (
    isDeepStrictEqual(held.content, contentOfJob(job)) &&
    !isOtherDueTime(...dueTimeIn(headers), ...dueTimeIn(held.headers))
  )
}

function dueTimeIn(headers: Holder['headers']): [dueMs: number, dueInMs: number] {
  return [Number(headers[DUE_HEADER]), Number(headers[DUE_IN_HEADER])]
}
