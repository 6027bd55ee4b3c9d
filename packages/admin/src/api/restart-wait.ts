// Delays the creation of a schedule while a node that may have it could be restarting.
//
// Without replication a schedule lives on one node, which makes up for its runs when it is back. A
// copy that was created meanwhile would repeat every run. Waiting until `tsq forget` would keep every
// new schedule from starting once a node is gone for good, so the wait has a limit.
//
// At that limit the call goes on, whichever nodes are away. Each of them has either been away for the
// whole wait, or has reported during the wait that it lacks the schedule.

import { AdminError } from './error.ts'

/** How long a node that has left may be restarting. After that, nsqd counts a run as missed. */
export const RESTART_MS = 60_000
const POLL_MS = 1_000

/** Ends an attempt before it has changed anything. The message says what the call waits for. */
export class MayBeRestarting extends Error {}

/**
 * Repeats `attempt` while it throws {@link MayBeRestarting}, for at most {@link RESTART_MS}.
 *
 * @param attempt must not throw that error when `mayWait` is false.
 * @param closing ends a pause early. The next attempt then has to fail.
 * @param onWait called with each new reason. What it throws ends the call.
 */
export async function waitingForRestarts<R>(
  attempt: (mayWait: boolean) => Promise<R>,
  closing: AbortSignal,
  onWait: ((reason: string) => void) | undefined,
): Promise<R> {
  let mayWait = true
  let limit: NodeJS.Timeout | undefined
  let reason: string | undefined
  try {
    for (;;) {
      try {
        return await attempt(mayWait)
      } catch (error) {
        if (error instanceof MayBeRestarting) {
          if (error.message !== reason) onWait?.(error.message)
          reason = error.message
        } else if (limit === undefined || !mayWait || !isOutage(error)) throw error
      }
      limit ??= setTimeout(() => (mayWait = false), RESTART_MS)
      await pause(closing)
    }
  } finally {
    clearTimeout(limit)
  }
}

/** In a rolling restart, the next node may stop in the middle of an attempt. */
function isOutage(error: unknown): boolean {
  return error instanceof AdminError && ['UNREACHABLE', 'NO_CLUSTER'].includes(error.code)
}

function pause(closing: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (closing.aborted) return resolve()
    const end = (): void => {
      clearTimeout(timer)
      closing.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, POLL_MS)
    closing.addEventListener('abort', end)
  })
}
