import { Random } from '@tsq/testing'

import { OF_CLIENTS } from './steps/clients.ts'
import { OF_CLUSTERS } from './steps/cluster.ts'
import { OF_LETTERS } from './steps/letters.ts'
import { FAULTS } from './steps/faults.ts'
import { MAINTENANCE } from './steps/maintenance.ts'
import { OF_OPERATORS } from './steps/operators.ts'
import type { Operations } from './steps/operation.ts'
import { type Settings, settingsOf } from './world/settings.ts'

export const OPERATIONS: Operations = {
  ...OF_CLIENTS,
  ...OF_OPERATORS,
  ...OF_LETTERS,
  ...FAULTS,
  ...OF_CLUSTERS,
  ...MAINTENANCE,
}

/** In a crowded world each step is about hundreds of clients. */
const CROWDED_STEPS = 15

export interface Step {
  readonly number: number
  /** One of {@link OPERATIONS}. */
  readonly operation: string
  /** Its random numbers are its own, so they stay when other steps are left out. */
  readonly seed: number
}

export interface Story {
  readonly seed: number
  readonly settings: Settings
  readonly steps: readonly Step[]
}

export function storyOf(seed: number): Story {
  // Neighbouring seeds must not begin alike.
  const random = new Random(Math.imul(seed, 0x9e3779b1))
  const settings = settingsOf(random)
  // Each story leaves some operations out and does others more often, since many together hide what few would show.
  const operations = Object.entries(OPERATIONS)
    .filter(([, operation]) => operation.isFor?.(settings) !== false)
    .map(([name, { weight, isNeeded }]) => {
      const factor = random.pick(isNeeded === true ? [1, 3] : [0, 1, 1, 3])
      return [weight * factor, name] as const
    })
  const length = settings.crowd > 1 ? CROWDED_STEPS : random.pick([10, 30, 70])
  const steps = Array.from({ length }, (_, i) => ({
    number: i + 1,
    operation: random.weighted(operations),
    seed: random.below(2 ** 32),
  }))
  return { seed, settings, steps }
}
