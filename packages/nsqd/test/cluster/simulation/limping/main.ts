// Runs many scenarios with a machine that limps:
//
//   main.js [--intermittent] <first seed> [<count> [<pattern> [<load>]]]
//
// The seed chooses the row, among the faults whose names match the pattern, and the load unless it
// is given. TSQ_TRACE=1 prints the nodes' logs.

import { setImmediate } from 'node:timers/promises'

import { longRunSeed, parseNumber, Random } from '@tsq/testing'

import { INTERMITTENT_ROWS, runIntermittent } from './intermittent/scenario.ts'
import { drawLoadName, LOAD_NAMES, type LoadName } from './load.ts'
import { type Outcome, type Row, ROWS, runLimping } from './scenario.ts'

const PROGRESS_SEEDS = 500

const isIntermittent = process.argv[2] === '--intermittent'
const args = process.argv.slice(isIntermittent ? 3 : 2)
const [table, play] = isIntermittent ? [INTERMITTENT_ROWS, runIntermittent] : [ROWS, runLimping]
const [first = longRunSeed(), count = table.length] = args.slice(0, 2).map(parseNumber)
const pattern = new RegExp(args[2] ?? '')
const rows = table.filter(({ fault }) => pattern.test(fault))
if (rows.length === 0) {
  console.error(`the faults are:\n${[...new Set(table.map(({ fault }) => fault))].join('\n')}`)
  process.exit(2)
}
const givenLoad = LOAD_NAMES.find((name) => name === args[3])
if (givenLoad === undefined && args.length > 3) {
  console.error(`the loads are: ${LOAD_NAMES.join(' ')}`)
  process.exit(2)
}

/** They fail their scenario, and do not end the run. */
const rejections: string[] = []
process.on('unhandledRejection', (error: Error) => rejections.push(`unhandled: ${error.stack}`))

async function run(seed: number, row: Row, load: LoadName): Promise<Outcome> {
  const outcome = await play(seed, row, load).catch((error: Error) => ({
    violations: [error.stack!],
    pauseMs: 0,
    controlMs: 0,
  }))
  // A scenario never returns to the event loop, where Node finishes its garbage collections.
  await setImmediate()
  return { ...outcome, violations: [...rejections.splice(0), ...outcome.violations] }
}

/** By fault, the longest pauses of the topic and of the plain stream. */
const longest = new Map<string, readonly [number, number]>()
const loads = new Map(LOAD_NAMES.map((name) => [name, 0]))
let failed = 0

function printProgress(done: number): void {
  const mix = Array.from(loads, ([name, scenarios]) => `${scenarios} ${name}`).join(', ')
  console.log(`${done} scenarios from seed ${first} (${mix}), ${failed} failed`)
}

for (let done = 0; done < count; done++) {
  if (done > 0 && done % PROGRESS_SEEDS === 0) printProgress(done)
  const seed = first + done
  const row = rows[seed % rows.length]!
  // The complement keeps this draw apart from the scenario's first.
  const load = givenLoad ?? drawLoadName(new Random(~seed))
  const { violations, pauseMs, controlMs } = await run(seed, row, load)
  loads.set(load, loads.get(load)! + 1)
  const [topic = 0, control = 0] = longest.get(row.fault) ?? []
  longest.set(row.fault, [Math.max(topic, pauseMs), Math.max(control, controlMs)])
  if (violations.length === 0) continue
  failed += 1
  const where = `${row.fault}, NATS leader ${row.natsLeader}, ${load} load`
  console.log(`seed ${seed} (${where}): ${violations.slice(0, 2).join('; ')}`)
}
console.log('longest pause in seconds: topic, plain stream')
for (const [fault, times] of longest) {
  console.log(...times.map((ms) => (ms === 0 ? '-' : (ms / 1_000).toFixed(1)).padStart(5)), fault)
}
printProgress(count)
process.exitCode = failed > 0 ? 1 : 0
