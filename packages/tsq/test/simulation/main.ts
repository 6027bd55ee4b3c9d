// Runs many scenarios of the client simulation: main.js <first seed> [<count>] [partitioned].
// It stops at the first failure. TSQ_TRACE=1 prints the clients' logs.

import { longRunSeed, parseNumber } from '@tsq/testing'

import { runPartitionedScenario } from './partitioned/scenario.ts'
import { runScenario } from './scenario.ts'

const [first = longRunSeed(), count = 1] = process.argv.slice(2, 4).map(parseNumber)
const run = process.argv[4] === 'partitioned' ? runPartitionedScenario : runScenario
let acknowledged = 0
for (let seed = first; seed < first + count; seed++) {
  const outcome = await run(seed)
  acknowledged += outcome.acknowledged
  if (outcome.violations.length === 0) continue
  console.log(`seed ${seed}: ${outcome.violations.slice(0, 3).join('; ')}`)
  process.exit(1)
}
console.log(`${count} scenarios, ${acknowledged} messages acknowledged, none failed`)
