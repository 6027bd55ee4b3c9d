export interface Cost {
  /** Expected wall time. */
  readonly seconds: number
  /** How many cores to reserve. */
  readonly cores: number
}

/** Runs the longest jobs first, as many at once as fit in `budget` cores. A larger job runs alone. */
export async function schedule<Job extends Cost>(
  jobs: readonly Job[],
  budget: number,
  run: (job: Job) => Promise<void>,
): Promise<void> {
  const waiting = jobs.toSorted((a, b) => b.seconds - a.seconds)
  const running = new Map<Job, Promise<void>>()
  while (waiting.length + running.size > 0) {
    const free = [...running.keys()].reduce((left, { cores }) => left - cores, budget)
    const job = waiting.find(({ cores }) => cores <= free || running.size === 0)
    if (job === undefined) {
      await Promise.race(running.values())
      continue
    }
    waiting.splice(waiting.indexOf(job), 1)
    running.set(
      job,
      run(job).finally(() => running.delete(job)),
    )
  }
}
