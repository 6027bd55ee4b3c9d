// The long form of the tests in short-forms/. Each scenario has its own cluster, and they run one after another.

import { parseArgs } from 'node:util'
import { longRunSeed, parseNumber } from '@tsq/testing'
import { Network } from '@tsq/testing/cluster'
import { preparePrograms } from './clients/programs.ts'
import { type FaultName, FAULTS } from './faults.ts'
import { runFaults } from './run-faults.ts'

const CONTROL = 'control'
const SCENARIOS = [...Object.keys(FAULTS), CONTROL]
const USAGE = `Usage: node interop/dist/partitions/main.js [--rounds=5] [--per-second=20] [--home] [--keep-logs] [scenario]...

Scenarios (default: all): ${SCENARIOS.join(', ')}
"${CONTROL}" is one round of "network" on a local topic, where the checker must find violations.
The others have a topic with six partitions, or with --home one without that setting.
Needs root. TSQ_SEED sets the seed.
`
const FULL_SIZE = {
  partitionMs: 45_000,
  pauseMs: 30_000,
  awaitsBalancing: true,
  slowHandlers: { maxMs: 10_000, probability: 0.02 },
}

function fail(text: string): never {
  process.stderr.write(`${text}\n`)
  process.exit(2)
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '5' },
    'per-second': { type: 'string', default: '20' },
    home: { type: 'boolean', default: false },
    'keep-logs': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const names = positionals.length > 0 ? [...new Set(positionals)] : SCENARIOS
const rounds = parseNumber(values.rounds)
const perSecond = parseNumber(values['per-second'])
const isValid = names.every((name) => SCENARIOS.includes(name)) && rounds >= 1 && perSecond > 0
if (values.help || !isValid) fail(USAGE)

// Exiting kills the child processes; the next run removes the namespaces.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

const programs = await preparePrograms()
const created = Network.create()
using network = typeof created === 'string' ? fail(created) : created
const seed = longRunSeed()
const layout = values.home ? 'home' : 'partitions'
const common = { ...FULL_SIZE, network, programs, perSecond, seed, log: console.error }

async function run(name: string): Promise<string> {
  const plan =
    name === CONTROL
      ? ({ faults: ['network'], rounds: 1, layout: 'local' } as const)
      : ({ faults: [name as FaultName], rounds, layout } as const)
  try {
    return `${name}: ${await runFaults({ ...common, ...plan, name, keepsLogs: values['keep-logs'] })}`
  } catch (error) {
    process.exitCode = 1
    console.error(name, error)
    return `${name}: FAILED: ${(error as Error).message}`
  }
}

console.log(`seed ${seed}, ${rounds} rounds`)
for (const name of names) console.log(await run(name))
