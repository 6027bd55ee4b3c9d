import { Random } from '@tsq/testing'

import { CLIENT_OPERATIONS } from './steps/clients.ts'
import { DEAD_LETTER_OPERATIONS } from './steps/dead-letters.ts'
import { FAULTS } from './steps/faults.ts'
import { OPERATOR_OPERATIONS } from './steps/operators.ts'
import type { Operations } from './steps/operation.ts'
import { SYNC_OPERATIONS } from './steps/syncs.ts'
import { type Settings, settingsOf } from './system/settings.ts'

export const OPERATIONS: Operations = {
  ...CLIENT_OPERATIONS,
  ...OPERATOR_OPERATIONS,
  ...DEAD_LETTER_OPERATIONS,
  ...FAULTS,
  ...SYNC_OPERATIONS,
}

/** Fewer steps for scenarios with thousands of clients, where each step involves hundreds. */
const LARGE_SCENARIO_STEPS = 15

export interface Step {
  readonly number: number
  /** One of {@link OPERATIONS}. */
  readonly operation: string
  /** Each step has its own seed, so that removing other steps does not change it. */
  readonly seed: number
}

export interface Scenario {
  readonly seed: number
  readonly settings: Settings
  readonly steps: readonly Step[]
}

export function scenarioOf(seed: number): Scenario {
  // Scrambled, so that consecutive seeds give unrelated scenarios.
  const random = new Random(Math.imul(seed, 0x9e3779b1))
  const settings = settingsOf(random)
  // Each scenario omits some operations and favours others, since mixing all of them hides bugs that a few would expose.
  const operations = Object.entries(OPERATIONS)
    .filter(([, operation]) => operation.appliesTo?.(settings) !== false)
    .map(([name, { weight, isAlwaysEnabled }]) => {
      const factor = random.pick(isAlwaysEnabled === true ? [1, 3] : [0, 1, 1, 3])
      return [weight * factor, name] as const
    })
  const length = settings.clientsPerStep > 1 ? LARGE_SCENARIO_STEPS : random.pick([10, 30, 70])
  const steps = Array.from({ length }, (_, i) => ({
    number: i + 1,
    operation: random.weighted(operations),
    seed: random.below(2 ** 32),
  }))
  return { seed, settings, steps }
}
