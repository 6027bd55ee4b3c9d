// Follows a job through restarts and failovers, for `Queue` and the commands. nsqd itself never
// watches again. See docs/dev/results.md#watching.

import { type FindCall, findCallOf, type JobChange } from '@tsq/protocol'

import type { FollowOptions, Watched } from './following.ts'

export interface FollowSteps {
  /** Makes one attempt, as `JobCaller.follow` does. */
  follow(watch: Watched, options: FollowOptions): Promise<JobChange>
  /**
   * Waits for the next attempt, or rejects if there is to be none.
   *
   * @param sinceMs when the failures began, by `performance.now()`.
   */
  beforeRetry(error: unknown, retries: number, sinceMs: number): Promise<void>
  /** Whether this call finds the job pending. */
  isPending(find: FindCall): Promise<boolean>
}

/** Watches again after each failure, for as long as nsqd shows the job as pending. Resolves to the last update. */
export async function followToEnd(
  steps: FollowSteps,
  first: Watched,
  options: FollowOptions,
): Promise<JobChange> {
  const { signal } = options
  const tell = options.onChange && onlyChanges(options.onChange)
  let messageId: string | undefined
  const onChange = (change: JobChange): void => {
    messageId = change.job!.message_id
    if (first.for !== 'result') tell?.(change)
  }
  const watch = (): Watched => ({ ...first, identify: true, message_id: messageId })
  let failingSinceMs: number | undefined
  for (let retries = 0; ; retries++) {
    try {
      return await steps.follow(watch(), { signal, onChange })
    } catch (error) {
      failingSinceMs ??= performance.now()
      await steps.beforeRetry(error, retries, failingSinceMs)
      signal.throwIfAborted()
      if (await steps.isPending(findCallOf(watch()))) failingSinceMs = undefined
    }
  }
}

/** A new watch begins with the job's state, which the caller may know already. */
function onlyChanges(tell: (change: JobChange) => void): (change: JobChange) => void {
  let told: string | undefined
  return (change) => {
    const { state, attempts, progress_json: progress, stopping, due, children } = change.job!
    const text = JSON.stringify([state, attempts, progress, stopping, due, children])
    if (text !== told) tell(change)
    told = text
  }
}
