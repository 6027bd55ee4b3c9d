import { shrink } from '@tsq/testing/simulation'

import { type Outcome, simulate } from './simulate.ts'
import type { Scenario, Step } from './scenario.ts'

/** The command that reproduces a seed, from the root of the repository. */
const COMMAND = 'node packages/nsqd/dist/test/simulation/main.js'

/** Runs a scenario. If it violates an invariant, returns a description of the shortest scenario that does too. */
export async function problemOf(scenario: Scenario): Promise<string | undefined> {
  const outcome = await simulate(scenario)
  if (outcome.violation === undefined) return undefined
  const { violation, log } = await shortest(scenario, outcome)
  const lines = log.map(({ atMs, text }) => `  ${(atMs / 1_000).toFixed(3).padStart(9)} s  ${text}`)
  const { seed, settings } = scenario
  const { options } = settings
  return [
    `seed ${seed}: invariant violated: ${violation!.invariant}`,
    `  ${violation!.detail}`,
    `the shortest scenario, with --ack-after=${options.ackAfter}:`,
    ...lines,
    `reproduce with: ${COMMAND} ${seed}`,
  ].join('\n')
}

/** Returns the outcome without the steps that are not needed to violate the same invariant. */
async function shortest(scenario: Scenario, outcome: Outcome): Promise<Outcome> {
  const stillFails = async (steps: readonly Step[]): Promise<boolean> => {
    const { violation } = await simulate({ ...scenario, steps })
    return violation?.invariant === outcome.violation!.invariant
  }
  // First drop the steps without effect. That can fail, since they also let callbacks run between other steps.
  const effective = outcome.log.map(({ step }) => step)
  const failing = (await stillFails(effective)) ? effective : scenario.steps
  return simulate({ ...scenario, steps: await shrink(failing, stillFails) })
}
