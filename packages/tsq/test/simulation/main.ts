// Runs many scenarios of the client simulation: main.js <first seed> [<count>] [<a key of KINDS>].
// It stops at the first failure. TSQ_TRACE=1 prints the clients' logs.

import { longRunSeed, parseNumber } from '@tsq/testing'

import { runGuaranteeScenario } from './attempts/guarantees.ts'
import { runAttemptsScenario } from './attempts/scenario.ts'
import { runBlockScenario } from './leases/blocks.ts'
import { runLeaseScenario } from './leases/scenario.ts'
import { runLongJobsScenario } from './partitioned/long-jobs.ts'
import { runPartitionedScenario } from './partitioned/scenario.ts'
import { runQueueScenario } from './queue/scenario.ts'
import { runResultsScenario } from './results/scenario.ts'
import { type Outcome, runScenario } from './scenario.ts'

const KINDS: Record<string, (seed: number) => Promise<Outcome>> = {
  plain: runScenario,
  partitioned: runPartitionedScenario,
  'long-jobs': runLongJobsScenario,
  attempts: runAttemptsScenario,
  guarantees: runGuaranteeScenario,
  blocks: runBlockScenario,
  queue: runQueueScenario,
  results: runResultsScenario,
  // The ordinary scenario has batches, loops and every way to close.
  leases: (seed) => (seed % 4 === 0 ? runScenario(seed, true) : runLeaseScenario(seed)),
}

const [first = longRunSeed(), count = 1] = process.argv.slice(2, 4).map(parseNumber)
const run = KINDS[process.argv[4] ?? 'plain']
if (run === undefined) throw new Error(`the kind must be one of ${Object.keys(KINDS).join(', ')}`)
let acknowledged = 0
for (let seed = first; seed < first + count; seed++) {
  const outcome = await run(seed)
  acknowledged += outcome.acknowledged
  if (outcome.violations.length === 0) continue
  console.log(`seed ${seed}: ${outcome.violations.slice(0, 3).join('; ')}`)
  process.exit(1)
}
console.log(`${count} scenarios, ${acknowledged} messages acknowledged, none failed`)
