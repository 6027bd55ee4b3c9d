// Shows the answer to a `find` as the response of `GET /message`.

import type { ResponseBody } from '@tsq/admin/responses'
import type { FindCall, JobAnswer, JobState, JobView } from '@tsq/protocol'

type Status = ResponseBody<'MessageStatus'>
type InChannel = Status['channels'][number]
type Outcome = NonNullable<InChannel['record']>['outcome']

const STATES: Readonly<Record<JobState, InChannel['state']>> = {
  waiting: 'waiting',
  delayed: 'deferred',
  running: 'in_flight',
  dead: 'dead',
  finished: 'finished',
  finished_or_removed: 'finished_or_removed',
  cancelled: 'finished_or_removed',
  replaced: 'finished_or_removed',
  expired: 'finished_or_removed',
  dropped: 'finished_or_removed',
}

/** @param answer one that has a job. Its headers stay JSON text. */
export function messageStatusOf(
  { id, channel, max_bytes: maxBytes }: FindCall,
  answer: JobAnswer,
): Omit<Status, 'headers'> & { readonly headers: string | undefined } {
  const job = answer.job!
  return {
    id: id === undefined ? undefined : job.message_id || undefined,
    stored: job.stored ?? false,
    channels: (answer.jobs ?? [job]).map((one) => inChannel(one, one.channel ?? channel!)),
    body_base64:
      job.body === undefined ? job.body_base64 : Buffer.from(job.body).toString('base64'),
    body_bytes: job.body_bytes,
    published: maxBytes === undefined ? undefined : job.published,
    headers: job.headers_json,
  }
}

function inChannel(job: JobView, channel: string): InChannel {
  const { state, outcome, children } = job
  return {
    channel,
    state: STATES[state],
    completed: outcome === 'completed' || undefined,
    attempts: job.attempts,
    interruptions: job.interruptions,
    started: state === 'running' ? job.started : undefined,
    due: job.due,
    client: job.worker,
    why: job.why,
    error: job.error,
    children: children !== undefined && children.ended < children.total ? children : undefined,
    record: recordOf(job),
  }
}

function recordOf(job: JobView): InChannel['record'] {
  const { state, outcome, started, finished, repeat } = job
  if (finished === undefined) return undefined
  return {
    outcome: outcome ?? (state as Outcome),
    added: new Date(job.added ?? finished).toISOString(),
    started: started === undefined ? undefined : new Date(started).toISOString(),
    finished: new Date(finished).toISOString(),
    repeat,
  }
}
