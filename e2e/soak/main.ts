// node e2e/dist/soak/main.js [--minutes 60] [--kill-every 10]
//
// An nsqd at half load whose consumers are killed one after another. After the first quarter its memory, descriptors and
// event loop must stay as they are.

import { parseArgs } from 'node:util'

import { parseNumber } from '@tsq/testing'

import { soak } from './soak.ts'
import { print, processSigns, SoakTable } from './table.ts'

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '60' },
    'kill-every': { type: 'string', default: '10' },
  },
})
const seconds = Math.round(parseNumber(values.minutes) * 60)

try {
  const table = new SoakTable([
    ...processSigns,
    { heading: 'loop delay p99 ms', of: 'delayMs', mayGrow: [0.5, 10] },
  ])
  const { published, kills } = await soak({
    seconds,
    sampleEverySeconds: Math.max(1, Math.round(seconds / 60)),
    killEverySeconds: parseNumber(values['kill-every']),
    note: print,
    onSample: (second, vitals) => table.add(second, vitals),
  })
  const isFlat = table.end()
  const counts = `${published.toLocaleString('en-US')} messages, ${kills} consumers killed`
  print(`${counts}, each message finished once on each channel; ${isFlat ? 'flat' : 'not flat'}`)
  if (!isFlat) process.exitCode = 1
} catch (error) {
  print((error as Error).message)
  process.exitCode = 1
}
