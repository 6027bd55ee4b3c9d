// Cancels, stops, promotes or reruns one job.

import { isPendingState, type JobView } from '@tsq/protocol'

import type { Admin } from '../api/admin.ts'
import type { Promotion, Rerun } from '../api/job-types.ts'
import { type AnswerOfNode, jobResult } from '../api/one-job/ask.ts'
import { callJob } from '../api/one-job/call.ts'
import { cancelJob, type JobCancellation } from '../api/one-job/cancel.ts'
import { idOf } from '../api/one-job/errors.ts'
import type { TotalResult } from '../api/types.ts'
import { applied, previewOf, unlessRefused, wordsOf } from './report.ts'
import type { Change, RehearsedChange, Target } from './types.ts'

export interface JobTarget extends Target {
  /** Exactly one of the ids, as in a job call. */
  readonly ids: {
    readonly id?: string | undefined
    readonly publish_id?: string | undefined
    readonly message_id?: string | undefined
  }
  /** The nsqd that is meant if several have the message id. */
  readonly node?: string | undefined
}

function find(admin: Admin, { topic, channel, ids, node }: JobTarget): Promise<AnswerOfNode> {
  return callJob(admin, { op: 'find', topic, channel, ...ids }, node)
}

/** Why a job is not in the state that a change needs. */
export function stateText(job: JobView | undefined): string {
  if (job === undefined) return 'it is no longer known'
  const { state, outcome, stopping, children } = job
  if (outcome !== undefined)
    return outcome === 'completed' ? 'it has run' : 'it has run, or was removed'
  if (stopping === true) return 'it is stopping already'
  if (state === 'delayed' && children !== undefined) return 'it waits for its children'
  return isPendingState(state) || state === 'dead' ? `it is ${state}` : `it was ${state}`
}

function nameOf(target: JobTarget): string {
  const { item } = wordsOf(target)
  // The user may know it by another id than its message id.
  return target.ids.message_id === undefined ? `${item} ${idOf(target.ids)}` : `the ${item}`
}

/** A job of a queue is in one channel, which its users need not know. */
function placesOf({ isQueue }: Target, channels: readonly string[]): string {
  if (channels.length <= (isQueue === true ? 1 : 0)) return ''
  return ` in channel${channels.length === 1 ? '' : 's'} ${[...new Set(channels)].join(', ')}`
}

/** @param stopsRun whether a running job is stopped too. */
export function cancelling(
  admin: Admin,
  target: JobTarget,
  stopsRun: boolean,
): RehearsedChange<TotalResult<JobCancellation>> {
  const { topic, ids, node } = target
  const name = nameOf(target)
  const run = (dryRun: boolean): Promise<TotalResult<JobCancellation>> =>
    cancelJob(
      admin,
      { topic, ...ids, dry_run: dryRun || undefined, running: stopsRun || undefined },
      node,
    )
  const whyLate = async ([channel]: readonly string[]): Promise<string> => {
    const found = await unlessRefused(find(admin, { ...target, channel }))
    return found === undefined ? 'it has been delivered' : stateText(found.job)
  }
  return {
    dryRun: () => run(true),
    async preview() {
      const result = await run(true)
      if (isTooLate(result)) {
        const summary = `It cannot be cancelled: ${await whyLate(result.late)}.`
        return previewOf(result, { kind: 'none', summary })
      }
      const summary =
        result.stopping === undefined
          ? `Cancels ${name}${placesOf(target, result.cancelled)}.`
          : `Tells the handler of ${name} to stop. It may still complete, and is never retried.`
      const { total = 0, ended = 0 } =
        (await unlessRefused(find(admin, target)))?.job?.children ?? {}
      const family =
        total > ended &&
        `its children that have not ended are cancelled or stopped too: ${total - ended}`
      return previewOf(result, { kind: 'loss', summary, notes: [family, ...restOf(result)] })
    },
    async apply() {
      const result = await run(false)
      if (isTooLate(result)) {
        const summary = `Not cancelled: ${await whyLate(result.late)}.`
        return applied(result, { kind: 'unchanged', summary })
      }
      const summary =
        result.stopping === undefined
          ? `Cancelled ${name}${placesOf(target, result.cancelled)}.`
          : `Told the handler of ${name} to stop. It may still complete.`
      return applied(result, { kind: 'done', summary, notes: restOf(result) })
    },
  }
}

function isTooLate({ cancelled, late, stopping }: JobCancellation): boolean {
  return cancelled.length === 0 && late.length > 0 && stopping === undefined
}

/** What a cancellation leaves. */
export function restOf({ late, running }: JobCancellation): string[] {
  return [
    ...late.map((channel) => `too late for channel ${channel}, which has delivered it`),
    ...(running === undefined
      ? []
      : [`the job that it has replaced is still running (${running})`]),
  ]
}

export function promoting(admin: Admin, target: JobTarget): Change<TotalResult<Promotion>> {
  const { topic, channel, ids, node } = target
  const name = nameOf(target)
  return {
    async preview() {
      const found = await find(admin, target)
      const jobs = found.jobs ?? [found.job]
      const due = jobs.find((job) => job?.state === 'delayed' && job.due !== undefined)?.due
      const result = jobResult(found, {})
      if (due === undefined) {
        const summary = `It has no delay to end: ${stateText(found.job)}.`
        return previewOf(result, { kind: 'none', summary })
      }
      const summary = `Ends the delay of ${name}, which is due at ${new Date(due).toISOString()}.`
      return previewOf(result, { kind: 'change', summary })
    },
    async apply() {
      const answer = await callJob(admin, { op: 'promote', topic, channel, ...ids }, node)
      const result = jobResult(answer, { promoted: answer.channels ?? [] })
      if (answer.outcome === 'done')
        return applied(result, { kind: 'done', summary: `Ended the delay of ${name}.` })
      const summary = `No delay was ended: ${stateText(answer.job)}.`
      return applied(result, { kind: 'unchanged', summary })
    },
  }
}

/** @param id the message id of the run to repeat. */
export function rerunning(
  admin: Admin,
  target: Omit<JobTarget, 'ids'> & { readonly channel: string },
  id: string,
): Change<TotalResult<Rerun>> {
  const job = { ...target, ids: { message_id: id } }
  const name = nameOf(job)
  return {
    async preview() {
      const found = await find(admin, job)
      const result = jobResult(found, {})
      if (found.job?.finished === undefined) {
        const summary = `It has no record to run again: ${stateText(found.job)}.`
        return previewOf(result, { kind: 'none', summary })
      }
      const summary = `Adds ${name} again, with the same data and options and without a delay. The record of this run stays.`
      return previewOf(result, { kind: 'change', summary })
    },
    async apply() {
      const result = await admin.rerun(target.topic, target.channel, id, { node: target.node })
      if (result.result === 'added')
        return applied(result, { kind: 'done', summary: `Added ${name} again.` })
      const summary = 'Nothing was added: a job with this id is already waiting or running.'
      return applied(result, { kind: 'unchanged', summary })
    },
  }
}
