// node e2e/dist/feeds/failover/main.js [--rounds 10] [--processes 3] [--fault NAME]
//
// Breaks the writer in each way in turn, prints how long writing paused, and verifies all data.

import { parseArgs } from 'node:util'

import { parseNumber } from '@tsq/testing'

import { type Fault, FAULTS, runFaults } from './rounds.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '10' },
    processes: { type: 'string', default: '3' },
    fault: { type: 'string', multiple: true, default: Object.keys(FAULTS) },
  },
})
const unknown = values.fault.find((name) => !Object.hasOwn(FAULTS, name))
if (unknown !== undefined)
  throw new Error(`unknown fault ${unknown}; expected ${Object.keys(FAULTS).join(', ')}`)
if (values.processes === '1' && values.fault.some((name) => name !== 'silent connections')) {
  throw new Error('a single process can recover by itself only from --fault "silent connections"')
}
const faults = Array.from(
  { length: parseNumber(values.rounds) },
  (_, at) => values.fault[at % values.fault.length] as Fault,
)
const count = await runFaults(parseNumber(values.processes), faults, (fault, resumedMs) =>
  console.log(`${fault}: writing resumed after ${(resumedMs / 1_000).toFixed(1)} s (goal: 15 s)`),
)
console.log(
  `${count} posts and ${count} likes were acknowledged, and every process shows each once`,
)
