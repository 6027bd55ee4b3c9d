// The long form, which leaves nothing out: node packages/broker/dist/test/file-faults/main.js

import { listStartCases, runStart } from './crashed-starts.ts'
import { listCases, runCases } from './failed-calls.ts'
import { enumeratePowerCuts } from './power-cuts.ts'
import { LEVELS } from './workload.ts'

for (const level of LEVELS) {
  let states = 0
  for (const latencyMs of [0, 5, 50, 400, 1_500])
    states += await enumeratePowerCuts(level, latencyMs)
  const starts = await listStartCases(level)
  await runCases(starts, runStart)
  const cases = await listCases(level)
  await runCases(cases)
  process.stdout.write(
    `--ack-after=${level}: ${states} power cuts, ${starts.length + cases.length} failed calls\n`,
  )
}
