// Follows one job for `tsq result` and `tsq watch`.

import { setTimeout as sleep } from 'node:timers/promises'

import { Admin, type AdminError, type AdminOptions, isTemporary, searchJob } from '@tsq/admin/api'
import {
  type FollowOptions,
  type FollowSteps,
  followToEnd,
  JobCaller,
  type Watched,
} from '@tsq/admin/calls'
import { backoffMs, systemTimers, withTimeout } from '@tsq/daemon'
import { findCallOf, isPendingState, type JobChange } from '@tsq/protocol'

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
  using admin = new Admin(options)
  const ending = new AbortController()
  const { signal } = ending
  try {
    const steps = stepsOf(admin, options, signal)
    const last = followToEnd(steps, watch, { signal, onChange })
    return await (timeoutMs === 0
      ? last
      : withTimeout(systemTimers, timeoutMs, last, () => undefined))
  } finally {
    ending.abort()
  }
}

function stepsOf(admin: Admin, servers: AdminOptions, signal: AbortSignal): FollowSteps {
  const { onWait } = servers
  let reportedSinceMs: number | undefined
  return {
    // In a fleet without replication, only the node that has a message can watch it.
    async follow(watch, options) {
      const { asked } = await searchJob(admin, findCallOf(watch))
      const caller = new JobCaller({ ...servers, lookupd: undefined, nsqd: asked })
      return caller.follow(watch, options).finally(() => caller.close())
    },
    async beforeRetry(error, retries, sinceMs) {
      signal.throwIfAborted()
      if (!isOutage(error) || performance.now() - sinceMs >= OUTAGE_MS) throw error
      if (sinceMs !== reportedSinceMs) onWait?.(error.message)
      reportedSinceMs = sinceMs
      await sleep(backoffMs(BACKOFF, retries), undefined, { signal })
    },
    isPending: (find) =>
      searchJob(admin, find).then(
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
