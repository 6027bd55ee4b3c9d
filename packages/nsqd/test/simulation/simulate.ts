import { Random } from '@tsq/testing'

import { end } from './ending.ts'
import { checkRefusalsNamed } from './invariants/findings.ts'
import { IDLE_INVARIANTS } from './invariants/idle.ts'
import { OPERATIONS, type Step, type Scenario } from './scenario.ts'
import type { Violation } from './model/model.ts'
import { Simulation } from './system/simulation.ts'

/** The result of a scenario. */
export interface Outcome {
  /** The first violated invariant, if any. */
  readonly violation: Violation | undefined
  /** The steps that had an effect, with their descriptions. */
  readonly log: readonly { readonly step: Step; readonly atMs: number; readonly text: string }[]
  /** For comparing two runs of one scenario. */
  readonly deliveries: number
}

/** Runs a scenario, and checks the invariants after each step. */
export async function simulate({ settings, steps }: Omit<Scenario, 'seed'>): Promise<Outcome> {
  const sim = await Simulation.make(settings)
  const { model } = sim
  const log: { step: Step; atMs: number; text: string }[] = []
  for (const step of steps) {
    if (model.violation !== undefined) break
    const random = new Random(step.seed)
    sim.begin(random)
    const atMs = sim.nowMs
    const text = await run(step, sim, random)
    if (text !== undefined) log.push({ step, atMs, text })
    // Sometimes the next step starts before nsqd is idle.
    if (random.chance(0.2)) {
      sim.runSome(random.below(4))
    } else {
      await sim.settle()
      checkIdle(sim)
    }
  }
  if (model.violation === undefined) await end(sim)
  return { violation: model.violation, log, deliveries: model.deliveries }
}

/** Reports an exception from an operation as a violation. */
async function run(
  { operation, number }: Step,
  sim: Simulation,
  random: Random,
): Promise<string | undefined> {
  try {
    return await OPERATIONS[operation]!.run(sim, random, number)
  } catch (error) {
    sim.model.violate('nsqd has no internal error', (error as Error).stack!)
    return `${operation}, which fails`
  }
}

function checkIdle(sim: Simulation): void {
  const { model } = sim
  for (const { connectionModel, isBlocked } of sim.connections) {
    if (!isBlocked) model.settled(connectionModel)
  }
  checkRefusalsNamed(sim)
  for (const [invariant, check] of Object.entries(IDLE_INVARIANTS)) {
    const problem = check(sim)
    if (problem !== undefined) model.violate(invariant, problem)
  }
}
