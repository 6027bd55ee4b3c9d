// Follows one job for `tsq result` and `tsq watch`.

import { setTimeout as sleep } from 'node:timers/promises'

import { AdminError, type AdminOptions, isTemporary } from '@tsq/admin/api'
import {
  type FollowOptions,
  type FollowSteps,
  followToEnd,
  JobCaller,
  type Watched,
} from '@tsq/admin/calls'
import { backoffMs, systemTimers, withTimeout } from '@tsq/daemon'
import { isPendingState, type JobChange } from '@tsq/protocol'

/** How long no nsqd may be able to answer for the job. */
export const OUTAGE_MS = 30_000
const BACKOFF = { firstMs: 100, maxMs: 2_000 }

interface Wait {
  /** 0 for no limit. */
  readonly timeoutMs: number
  readonly onChange: FollowOptions['onChange']
}

/** Resolves to the job's last update, or to undefined after the timeout. @throws {AdminError} */
export async function followJob(
  options: AdminOptions,
  watch: Watched,
  { timeoutMs, onChange }: Wait,
): Promise<JobChange | undefined> {
  const caller = new JobCaller(options)
  const ending = new AbortController()
  const { signal } = ending
  try {
    const steps = stepsOf(caller, signal, options.onWait)
    const last = followToEnd(steps, watch, { signal, onChange })
    return await (timeoutMs === 0
      ? last
      : withTimeout(systemTimers, timeoutMs, last, () => undefined))
  } finally {
    ending.abort()
    caller.close()
  }
}

function stepsOf(
  caller: JobCaller,
  signal: AbortSignal,
  onWait: AdminOptions['onWait'],
): FollowSteps {
  let reportedSinceMs: number | undefined
  return {
    follow: (watch, options) => caller.follow(watch, options),
    async beforeRetry(error, retries, sinceMs) {
      signal.throwIfAborted()
      if (!isOutage(error) || performance.now() - sinceMs >= OUTAGE_MS) throw explained(error)
      if (sinceMs !== reportedSinceMs) onWait?.(error.message)
      reportedSinceMs = sinceMs
      await sleep(backoffMs(BACKOFF, retries), undefined, { signal })
    },
    isPending: (find) =>
      caller.ask(find).then(
        ({ job }) => isPendingState(job?.state),
        (error: unknown) => {
          if (isOutage(error)) return false
          throw error
        },
      ),
  }
}

function isOutage(error: unknown): error is AdminError {
  return isTemporary(error) && ['INCOMPLETE', 'UNREACHABLE'].includes((error as AdminError).code)
}

function explained(error: unknown): unknown {
  const failed = (error instanceof AdminError && error.result?.failed) || []
  const nsq = failed.find(({ code }) => code === 'NOT_FOUND')
  if (nsq === undefined) return error
  const text = `${nsq.node} cannot watch jobs; replace NSQ's nsqd with tsq's`
  return new AdminError('NOT_SUPPORTED', text)
}
