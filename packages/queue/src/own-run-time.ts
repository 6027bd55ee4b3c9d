// Tells a queue that nsqd's `--max-msg-timeout` shortens the option `maxRunTime` of its jobs.

import { formatDuration, parseRunTime, RUN_TIME_HEADER } from '@tsq/protocol'

import type { QueueConnector } from './connector.ts'
import type { NewJob } from './new-job.ts'

export class OwnRunTimeCheck {
  #hasWarned = false

  /** Warns once of a job whose limit is above nsqd's. Call it once the queue is declared. */
  check(connector: QueueConnector, jobs: readonly NewJob[]): void {
    for (const { headers } of jobs) {
      const own = headers?.[RUN_TIME_HEADER]
      if (own === undefined || this.#hasWarned) continue
      const ownMs = parseRunTime(own)!
      const ceilingMs = connector.limits!.maxOwnRunTimeMs
      if (ownMs <= ceilingMs) continue
      this.#hasWarned = true
      connector.warn(
        `maxRunTime ${formatDuration(ownMs)} is limited to ${formatDuration(ceilingMs)} by nsqd's --max-msg-timeout`,
      )
    }
  }
}
