// nsqd never receives a job that the relay has set aside, and would answer for an earlier one with
// its id. See docs/dev/jobs.md#jobs-in-the-outbox.

import { isDeepStrictEqual } from 'node:util'

import type { SetAsideRow } from '@tsq/outbox'
import { DUE_HEADER, DUE_TOLERANCE_MS, type JobView } from '@tsq/protocol'

import { dataOf } from './found-job.ts'
import { JobResultError } from './result-types.ts'

/** How far the clock that dates a job may be ahead of the database's. */
const CLOCK_SKEW_MS = 1_000

/**
 * @param job with its headers.
 * @throws {JobResultError} unless nsqd's job is the row's own, or was added after the row was set aside.
 */
export function checkNotSetAside(topic: string, row: SetAsideRow, job: JobView): void {
  const isLater = job.added !== undefined && job.added > row.failedMs + CLOCK_SKEW_MS
  if (isLater || (hasContentOf(row, job) && !statesOtherTime(row, job))) return
  const message = `job ${job.id} of queue ${topic}: the relay has set it aside (see "tsq outbox status"): ${row.reason}`
  throw new JobResultError(job.id, 'not_found', message)
}

function hasContentOf({ body, name, key }: SetAsideRow, job: JobView): boolean {
  const data = dataOf(body ?? undefined)
  if (data === undefined || job.children !== undefined) return false
  return isDeepStrictEqual([data, name, key], [dataOf(job.body), job.name ?? null, job.key ?? null])
}

/** The job's own `due` would not do, because it changes with the job's state. */
function statesOtherTime({ due }: SetAsideRow, { headers_json: json = '{}' }: JobView): boolean {
  const held = (JSON.parse(json) as Record<string, unknown>)[DUE_HEADER]
  return due !== null && Math.abs(Number(due) - Number(held)) > DUE_TOLERANCE_MS
}
