// What a watcher is told of a job. Every library gets its reasons and their words from here.

import type { JobFailure, JobUpdate, JobView, JobWatch } from '@tsq/protocol'

import { refused } from '../node-call.ts'

type Watch = Pick<JobWatch, 'topic' | 'for'>

const NOT_FOUND: JobFailure = {
  reason: 'not_found',
  detail: 'there is no such job: it was never added, or it has ended and has no record',
}

/** Leaves out the body, which does not change, and what changes without the job. */
export function shownOf(job: JobView): JobView {
  const due = job.state === 'delayed' ? job.due : undefined
  const body = { body: undefined, body_base64: undefined, body_bytes: undefined }
  return { ...job, ...body, due, stored: undefined, running: undefined }
}

/**
 * The last update of a watch.
 *
 * @param job undefined if there is none, or if it is pending and its result will not be kept.
 */
export function endOf(watch: Watch, keepsResults: boolean, job?: JobView): JobUpdate {
  const needsResult = watch.for === 'result' && job?.result_json === undefined
  if (needsResult && !keepsResults && job?.result_error === undefined) {
    const detail = `queue ${watch.topic} does not keep results; turn on its setting keep_results`
    return refused(400, 'RESULTS_NOT_KEPT', detail)
  }
  if (job === undefined) return { outcome: 'ended', failure: NOT_FOUND }
  return { outcome: 'ended', job: shownOf(job), failure: failureOf(job, needsResult) }
}

function failureOf(job: JobView, needsResult: boolean): JobFailure | undefined {
  const { state, result_error: resultError } = job
  const cause = job.error ?? job.why
  const because = cause === undefined ? '' : `: ${cause}`
  if (state === 'dead') return { reason: state, detail: `the job is dead${because}` }
  if (state === 'dropped')
    return { reason: state, detail: `the job was dead, and was dropped${because}` }
  if (state === 'cancelled' || state === 'replaced')
    return { reason: state, detail: `the job was ${state}` }
  if (state === 'expired') return { reason: state, detail: 'the job has expired' }
  if (job.outcome !== 'completed') {
    const detail = 'the job has ended without a record, so it may have been finished or discarded'
    return { reason: 'unknown', detail }
  }
  if (resultError !== undefined) {
    const detail = `the job has finished, but its result was not stored: ${resultError}`
    return { reason: 'invalid_result', detail }
  }
  if (!needsResult) return undefined
  const detail =
    job.finished === undefined
      ? 'the job has finished, but its record was discarded or was never written'
      : 'the job has finished without a result: it began before results were kept, or its worker sends none'
  return { reason: 'no_result', detail }
}
