// Turns a job as nsqd describes it into the one that `find` and `list` return.

import { type JobView, parseExactJson, parseInteger } from '@tsq/protocol'

import { reportIn } from './reports.ts'
import type { FoundJob } from './types.ts'

type Fields = { -readonly [Name in keyof FoundJob]: FoundJob[Name] }

/** Hot: assigns the optional fields one by one, which is much faster than spreading them. */
export function foundJobOf(view: JobView): FoundJob {
  const { state } = view
  const job: Fields = {
    id: view.id,
    state,
    data: dataOf(view.body),
    attempts: view.attempts,
    due: state === 'delayed' && view.due !== undefined ? new Date(view.due) : undefined,
    error: view.error,
  }
  if (view.outcome !== undefined) job.outcome = view.outcome
  if (view.name !== undefined) job.name = view.name
  if (view.key !== undefined) job.key = view.key
  if (view.priority !== undefined) job.priority = view.priority
  if (view.interruptions !== undefined) job.interruptions = view.interruptions
  if (view.repeat !== undefined) job.repeat = view.repeat
  if (view.added !== undefined) job.added = new Date(view.added)
  if (view.started !== undefined) job.started = new Date(view.started)
  if (view.died !== undefined) job.died = new Date(view.died)
  if (view.finished !== undefined) {
    job.finished = new Date(view.finished)
    if (view.worker !== undefined) job.worker = view.worker
  }
  if (view.children !== undefined) job.children = view.children
  if (view.parent !== undefined) job.parent = view.parent
  if (view.progress_json !== undefined) job.progress = reportIn(view.progress_json)
  if (view.stopping === true) job.stopping = true
  if (view.result_json !== undefined) job.result = reportIn(view.result_json)
  if (view.result_error !== undefined) job.resultError = view.result_error
  if (view.running !== undefined) job.running = foundJobOf(view.running)
  return job
}

/** The name, the key and the priority in a job's headers, as far as they are present. */
export function labelsOf(
  headers: Readonly<Record<string, unknown>>,
): Pick<FoundJob, 'name' | 'key' | 'priority'> {
  const { name, '##key': key } = headers
  const priority = parseInteger(String(headers['##priority']))
  return {
    ...(typeof name === 'string' && { name }),
    ...(typeof key === 'string' && { key }),
    ...(priority !== undefined && { priority }),
  }
}

/**
 * Parses a job's body. Returns undefined if the body is not JSON, which another client may have
 * published.
 */
export function dataOf(text: string | undefined): unknown {
  try {
    return text === undefined ? undefined : parseExactJson(text)
  } catch {
    return undefined
  }
}
