// A worker reports the failures of its own jobs, but one that has crashed cannot. So when its job
// becomes a dead letter, another worker is told, or the next one that subscribes.

import { frameBytesAt } from '@tsq/protocol'

import type { TopicLog } from '../../log/topic-log.ts'
import type { Subscriber } from '../consumers/subscriber.ts'
import { CopiedRun } from '../delivery/copied-run.ts'
import { failedFrameOf } from './failed-frame.ts'

/** Beyond either limit, a job that no worker has been told of is known only as a dead letter. */
const MAX_COUNT = 1_000
const MAX_BYTES = 4 * 1024 * 1024

interface LostJob {
  readonly frame: Buffer
  readonly hasHeaders: boolean
  readonly attempts: number
  /** The holder that had it. If that was only blocked, it reports the failure itself. */
  readonly holderId: string
}

export class LostJobs {
  #jobs: LostJob[] = []
  #bytes = 0

  add(log: TopicLog, sequence: number, attempts: number, holderId: string): void {
    if (this.#jobs.length >= MAX_COUNT || this.#bytes >= MAX_BYTES) return
    const found = failedFrameOf(log, sequence)
    if (found === undefined) return
    const { bytes, start, hasHeaders } = found
    const frame = Buffer.from(bytes.subarray(start, start + frameBytesAt(bytes, start)))
    this.#jobs.push({ frame, hasHeaders, attempts, holderId })
    this.#bytes += frame.length
  }

  /** Tells one holder among the subscribers of each job. Returns whether none is left. */
  report(subscribers: readonly Subscriber[]): boolean {
    const holders = subscribers.filter(({ holder, reportDead }) => holder && reportDead)
    if (holders.length === 0) return false
    const run = new CopiedRun()
    for (const { frame, hasHeaders, attempts, holderId } of this.#jobs) {
      const told = holders.find(({ holder }) => holder!.id !== holderId)
      if (told === undefined) continue
      run.reserve(frame, 0, 1)
      run.copy(told, frame, 0, hasHeaders)
      run.keep(attempts)
      told.reportDead!(run.bytes.subarray(0, frameBytesAt(run.bytes, 0)))
      run.clear()
    }
    this.#jobs = []
    this.#bytes = 0
    return true
  }
}
