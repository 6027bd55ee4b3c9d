// Runs many scenarios with a machine that limps: main.js <first seed> [<count> [<pattern>]].
// The seed chooses the row, among the faults whose names match the pattern. TSQ_TRACE=1 prints the nodes' logs.

import { longRunSeed, parseNumber } from '@tsq/testing'

import { ROWS, runLimping } from './scenario.ts'

const [first = longRunSeed(), count = ROWS.length] = process.argv.slice(2, 4).map(parseNumber)
const pattern = new RegExp(process.argv[4] ?? '')
const rows = ROWS.filter(({ fault }) => pattern.test(fault))
if (rows.length === 0) {
  console.error(`the faults are:\n${[...new Set(ROWS.map(({ fault }) => fault))].join('\n')}`)
  process.exit(2)
}

/** By fault, the longest pauses of the topic and of the plain stream. */
const longest = new Map<string, readonly [number, number]>()
let failed = 0
for (let seed = first; seed < first + count; seed++) {
  const row = rows[seed % rows.length]!
  const { violations, pauseMs, controlMs } = await runLimping(seed, row).catch((error: Error) => ({
    violations: [error.stack!],
    pauseMs: 0,
    controlMs: 0,
  }))
  const [topic = 0, control = 0] = longest.get(row.fault) ?? []
  longest.set(row.fault, [Math.max(topic, pauseMs), Math.max(control, controlMs)])
  if (violations.length === 0) continue
  failed += 1
  const where = `${row.fault}, NATS leader ${row.natsLeader}`
  console.log(`seed ${seed} (${where}): ${violations.slice(0, 2).join('; ')}`)
}
console.log('longest pause in seconds: topic, plain stream')
for (const [fault, times] of longest) {
  console.log(...times.map((ms) => (ms / 1_000).toFixed(1).padStart(5)), fault)
}
console.log(`${count} scenarios from seed ${first}, ${failed} failed`)
process.exitCode = failed > 0 ? 1 : 0
