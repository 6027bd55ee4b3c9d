// The second step of `tsq cancel --running`. It follows a plain cancellation, because nsqd's reply
// `stopping` does not name the channels in which the job was waiting.

import {
  type Admin,
  AdminError,
  callJob,
  type JobCancellation,
  type TotalResult,
} from '@tsq/admin/api'
import type { JobView } from '@tsq/protocol'

import type { targetOf } from '../common/message-id.ts'

type Target = ReturnType<typeof targetOf>

export interface Stopped extends JobCancellation {
  /** The channels in which the job's handler is told to stop. */
  readonly stopping?: readonly string[]
}

interface Changes {
  readonly cancelled?: readonly string[]
  readonly stopping?: readonly string[]
}

/** @param first what the plain cancellation has done. */
export async function stopRuns(
  admin: Admin,
  target: Target,
  first: TotalResult<JobCancellation>,
  isDryRun: boolean,
): Promise<TotalResult<Stopped>> {
  const { cancelled = [], stopping = [] } = await (isDryRun ? preview : stop)(admin, target).catch(
    (error: unknown): Changes => {
      // The job has ended since the first step.
      if (error instanceof AdminError && error.code === 'MESSAGE_NOT_FOUND') return {}
      throw error
    },
  )
  const facts = {
    cancelled: [...new Set([...first.cancelled, ...cancelled])],
    stopping,
    late: first.late.filter((one) => !stopping.includes(one) && !cancelled.includes(one)),
  }
  const { running: _run, nodes, ...rest } = first
  return { ...rest, nodes: nodes.map(({ node }) => ({ node, ...facts })), ...facts }
}

async function stop(admin: Admin, target: Target): Promise<Changes> {
  const { result, channels = [] } = await callJob(admin, { op: 'cancel', ...target, running: true })
  return result === 'stopping' ? { stopping: channels } : { cancelled: channels }
}

async function preview(admin: Admin, target: Target): Promise<Changes> {
  const { jobs = [] } = await callJob(admin, { op: 'find', ...target })
  return { stopping: channelsOf(jobs, isRunning) }
}

/** Also true for a replacement that waits for a run. */
export function isRunning({ state, running }: JobView): boolean {
  return state === 'running' || running !== undefined
}

export function channelsOf(jobs: readonly JobView[], test: (job: JobView) => boolean): string[] {
  return jobs.filter(test).flatMap(({ channel }) => channel ?? [])
}
