// The long form of recording.test.ts:
// node e2e/dist/recording/main.js [--publishes 100000] [--seconds 60] [--speeds 1,10,max] [--seed N]

import { parseArgs } from 'node:util'

import { longRunSeed, parseNumber } from '@tsq/testing'

import { recordAndReplay } from './record-and-replay.ts'

const { values } = parseArgs({
  options: {
    publishes: { type: 'string', default: '100000' },
    seconds: { type: 'string', default: '60' },
    speeds: { type: 'string', default: '1,10,max' },
    seed: { type: 'string', default: String(longRunSeed()) },
  },
})
const note = (text: string): void => void process.stdout.write(`${text}\n`)
note(`seed ${values.seed}, ${values.publishes} publishes`)
await recordAndReplay({
  publishes: parseNumber(values.publishes),
  seconds: parseNumber(values.seconds),
  speeds: values.speeds.split(','),
  seed: parseNumber(values.seed),
  note,
})
