// A job's option `maxRunTime`. An earlier nsqd stores its header without reading it, so the queue
// checks that every node reads it before it sends such a job.

import { AdminError, type Declared } from '@tsq/admin/api'
import { formatDuration, parseRunTime, RUN_TIME_HEADER } from '@tsq/protocol'

import type { QueueConnector } from './connector.ts'
import type { NewJob } from './new-job.ts'

export class OwnRunTimeCheck {
  readonly #connector: QueueConnector
  /** The limits from a repeated declaration, and those of the connector that they replace. */
  #refreshed: { limits: Declared['limits']; replaces: Declared['limits'] } | undefined
  #hasWarned = false

  constructor(connector: QueueConnector) {
    this.#connector = connector
  }

  /** Rejects if nsqd would ignore the limit of one of these jobs. Returns undefined if none has a limit. */
  check(jobs: readonly NewJob[]): Promise<void> | undefined {
    let longestMs = 0
    for (const { headers } of jobs) {
      const own = headers?.[RUN_TIME_HEADER]
      if (own !== undefined) longestMs = Math.max(longestMs, parseRunTime(own)!)
    }
    return longestMs === 0 ? undefined : this.#check(longestMs)
  }

  async #check(longestMs: number): Promise<void> {
    const ceilingMs = await this.#ceilingMs()
    if (ceilingMs === undefined)
      throw new AdminError(
        'NOT_SUPPORTED',
        'maxRunTime on a job needs a later nsqd than 0.7.0, on every node',
      )
    if (longestMs <= ceilingMs || this.#hasWarned) return
    this.#hasWarned = true
    this.#connector.warn(
      `maxRunTime ${formatDuration(longestMs)} is limited to ${formatDuration(ceilingMs)} by nsqd's --max-msg-timeout`,
    )
  }

  /** Undefined if a node lacks the feature. nsqd may have been upgraded since the last declaration, so it is asked again. */
  async #ceilingMs(): Promise<number | undefined> {
    await this.#connector.ready()
    const declared = this.#connector.limits!
    const known = this.#refreshed?.replaces === declared ? this.#refreshed.limits : declared
    if (known.maxOwnRunTimeMs !== undefined) return known.maxOwnRunTimeMs
    const { limits } = await this.#connector.amend(() => ({}))
    this.#refreshed = { limits, replaces: declared }
    return limits.maxOwnRunTimeMs
  }
}
