import { type Clock, TimeSlicer } from '@tsq/broker'

/**
 * How long all jobs together may block the event loop. Within these limits the jobs get as much
 * time as all other work took since their last turn, so that a busy node also completes its
 * takeover.
 */
const TURN_MS = { min: 8, max: 100 }
/**
 * An awaited job that has run for this long lets the other awaited jobs go first. This is enough
 * time to open a small topic.
 */
const ROUND_MS = 20

/** Who waits for a topic. A consumer comes after a request, because most topics with consumers have nothing to deliver. */
export type Waiter = 'request' | 'consumer'

export interface OpeningJob {
  waiter: Waiter | undefined
  /** Only one job runs at a time, so a job must wait for nothing but the slicer. */
  run(slicer: TimeSlicer): Promise<void>
}

interface Progress {
  usedMs: number
  resume: () => void
}

/**
 * Decides which partition a node works on next, among all the shards that the node is opening. The
 * queue has at most one job for each log.
 *
 * Jobs that someone waits for come first. Of those, the job that has had the least time runs, so a
 * small topic does not wait for a large one. The other jobs follow in the order in which they were
 * added.
 */
export class OpeningQueue {
  readonly #clock: Pick<Clock, 'now' | 'soon'>
  readonly #jobs = new Map<OpeningJob, Progress>()
  #isRunning = false
  /** Called when the running job pauses or ends. */
  #endSlice: () => void = () => undefined

  constructor(clock: Pick<Clock, 'now' | 'soon'>) {
    this.#clock = clock
  }

  /**
   * Queues a job, and settles as the job does.
   *
   * @param signal stops the job's slicer.
   */
  add(job: OpeningJob, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const progress: Progress = {
        usedMs: 0,
        resume: () => void this.#start(job, progress, signal).then(resolve, reject),
      }
      this.#jobs.set(job, progress)
      if (!this.#isRunning) void this.#runAll()
    })
  }

  async #start(job: OpeningJob, progress: Progress, signal: AbortSignal): Promise<void> {
    // The job's slicer yields to this queue, and not to the event loop, so that the queue chooses
    // which job continues.
    const soon = (resume: () => void): void => {
      progress.resume = resume
      this.#endSlice()
    }
    try {
      await job.run(new TimeSlicer({ now: () => this.#clock.now(), soon }, signal))
    } finally {
      this.#jobs.delete(job)
      this.#endSlice()
    }
  }

  async #runAll(): Promise<void> {
    const clock = this.#clock
    this.#isRunning = true
    // Lets the caller add its other jobs before the first is chosen.
    await Promise.resolve()
    let turnEndMs = clock.now() + TURN_MS.min
    while (this.#jobs.size > 0) {
      if (clock.now() >= turnEndMs) {
        const pausedAtMs = clock.now()
        await new Promise<void>((resolve) => clock.soon(resolve))
        const nowMs = clock.now()
        turnEndMs = nowMs + Math.min(Math.max(nowMs - pausedAtMs, TURN_MS.min), TURN_MS.max)
      }
      const progress = this.#next()
      const startMs = clock.now()
      await new Promise<void>((resolve) => {
        this.#endSlice = resolve
        progress.resume()
      })
      progress.usedMs += clock.now() - startMs
    }
    this.#isRunning = false
  }

  #next(): Progress {
    let [next] = this.#jobs.values()
    let lowestRank = Infinity
    this.#jobs.forEach((progress, { waiter }) => {
      if (waiter === undefined) return
      const rank = 2 * Math.floor(progress.usedMs / ROUND_MS) + (waiter === 'request' ? 0 : 1)
      if (rank >= lowestRank) return
      lowestRank = rank
      next = progress
    })
    return next!
  }
}
