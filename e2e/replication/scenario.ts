import type { Random } from '@tsq/testing'

export interface Size {
  readonly rounds: number
  /** Messages published per second, in total. */
  readonly perSecond: number
  /** The size of the backlog in a replica stream, for the scenarios that use a large one. */
  readonly megabytes: number
  /** `--adopt-after` of each nsqd. */
  readonly adoptAfterS: number
  /** The least time for which NATS has no quorum, in the scenario that takes it away. */
  readonly outageMs: number
  /** Added to each time limit, for a machine that has other work. */
  readonly graceMs: number
}

export interface ScenarioOptions extends Size {
  readonly random: Random
  readonly note: (text: string) => void
}

/**
 * The results for the table. A violation throws instead, except for time limits: `late` counts how often one was
 * exceeded.
 */
export type Result = Readonly<Record<string, number | string>>

/** A scenario that repeatedly tests one guarantee of replicated topics. */
export interface Scenario {
  /** The fault, and the guarantee. */
  readonly about: string
  /** The full size. */
  readonly rounds: number
  readonly megabytes?: number
  run(options: ScenarioOptions): Promise<Result>
}
