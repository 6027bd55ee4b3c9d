// The long form, which leaves nothing out: node packages/broker/dist/test/file-faults/main.js

import { listCases, runCases } from './failed-calls.ts'
import { enumeratePowerCuts } from './power-cuts.ts'
import { LEVELS } from './workload.ts'

for (const level of LEVELS) {
  let states = 0
  for (const latencyMs of [0, 5, 50, 400, 1_500])
    states += await enumeratePowerCuts(level, latencyMs)
  const cases = await listCases(level)
  await runCases(cases)
  process.stdout.write(`--ack-after=${level}: ${states} power cuts, ${cases.length} failed calls\n`)
}
