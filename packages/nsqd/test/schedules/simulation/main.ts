// Runs many scenarios of the schedule simulation: main.js <first seed> [<count>]. TSQ_TRACE=1 prints the nodes' logs.

import { longRunSeed, parseNumber } from '@tsq/testing'

import { runScenario } from './scenario.ts'

const [first = longRunSeed(), count = 1] = process.argv.slice(2).map(parseNumber)
let failed = 0
let total = 0
for (let seed = first; seed < first + count; seed++) {
  const { violations, runs } = await runScenario(seed).catch((error: Error) => ({
    violations: [error.stack!],
    runs: 0,
  }))
  total += runs
  if (violations.length === 0) continue
  failed += 1
  console.log(`seed ${seed}: ${violations.slice(0, 3).join('; ')}`)
}
console.log(`${count} scenarios from seed ${first}, ${total} due times, ${failed} failed`)
process.exitCode = failed > 0 ? 1 : 0
