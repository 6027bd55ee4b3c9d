// Injects faults into a replicated cluster repeatedly: node e2e/dist/replication/main.js <scenario> [--rounds=N]
// [--megabytes=N] [--seed=N] [--per-second=N] [--adopt-after=seconds]. The result is one line of JSON on standard
// output; the exit code is 1 if a guarantee was violated.

import { parseArgs } from 'node:util'

import { longRunSeed, parseNumber, Random } from '@tsq/testing'

import type { Result, Scenario } from './scenario.ts'
import { type ScenarioName, scenarios } from './scenarios/index.ts'

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string' },
    megabytes: { type: 'string' },
    seed: { type: 'string', default: String(longRunSeed()) },
    'per-second': { type: 'string', default: '4000' },
    'adopt-after': { type: 'string', default: '15' },
  },
})

// Otherwise the NATS servers would outlive this process.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

const startedMs = performance.now()

function note(text: string): void {
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1).padStart(7)
  process.stderr.write(`${seconds} s  ${text}\n`)
}

const [name = ''] = positionals
const scenario: Scenario | undefined = Object.hasOwn(scenarios, name)
  ? scenarios[name as ScenarioName]
  : undefined
if (scenario === undefined) {
  const known = Object.entries(scenarios).map(([word, { about }]) => `  ${word.padEnd(22)}${about}`)
  process.stderr.write(`name a scenario:\n${known.join('\n')}\n`)
  process.exitCode = 2
} else {
  const seed = parseNumber(values.seed)
  const size = {
    rounds: parseNumber(values.rounds ?? scenario.rounds),
    megabytes: parseNumber(values.megabytes ?? scenario.megabytes ?? 0),
    perSecond: parseNumber(values['per-second']),
    adoptAfterS: parseNumber(values['adopt-after']),
    outageMs: 30_000,
    graceMs: 0,
  }
  note(`${name}, seed ${seed}, ${JSON.stringify(size)}`)
  let result: Result
  try {
    result = await scenario.run({ ...size, random: new Random(seed), note })
    if (result['late'] !== undefined && result['late'] !== 0) process.exitCode = 1
  } catch (error) {
    note((error as Error).message)
    result = { failed: 1 }
    process.exitCode = 1
  }
  const seconds = Math.round((performance.now() - startedMs) / 1_000)
  process.stdout.write(`${JSON.stringify({ scenario: name, seed, ...result, seconds })}\n`)
}
