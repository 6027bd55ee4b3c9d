// What uses a job's attempts. docs/dev/workers.md#attempts-and-interruptions numbers the rules.

import type { Mutant } from './mutant.ts'

const SIMULATION = 'packages/tsq/test/simulation/attempts/simulation.full.test.ts'
const INTERRUPTIONS = 'broker/dist/src/channel/leases/interruptions.js'

export const ATTEMPT_MUTANTS: readonly Mutant[] = [
  {
    name: 'attempts, rule 1: a job dies with its worker',
    file: INTERRUPTIONS,
    text: 'Math.max(maxAttempts, MIN_CRASHES)',
    replacement: 'maxAttempts',
    caughtBy: SIMULATION,
  },
  {
    name: 'attempts, rule 1: a job kills its workers forever',
    file: INTERRUPTIONS,
    text: 'history.isStarted = isStarted',
    replacement: 'history.isStarted = false',
    caughtBy: SIMULATION,
  },
  {
    name: 'attempts, rule 2: a suspect reserves its worker',
    file: 'client/dist/src/connection/connection-options.js',
    text: 'lease_suspects: true',
    replacement: 'lease_suspects: false',
    caughtBy: SIMULATION,
  },
  {
    name: 'attempts: a crash of nsqd aborts running jobs after the grace',
    file: 'client/dist/src/consumer/leases/holder.js',
    text: 'home.isDown = true',
    replacement: 'void home',
    caughtBy: SIMULATION,
  },
]
