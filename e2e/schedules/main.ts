// Kills the owner of one-second schedules on three real nodes: main.js [--rounds=10]. TSQ_SEED selects the seed.

import { parseArgs } from 'node:util'

import { longRunSeed, Random } from '@tsq/testing'

import { killLeaders } from './leader-kills.ts'

const { rounds } = parseArgs({ options: { rounds: { type: 'string', default: '10' } } }).values
const print = (text: string): void => void process.stdout.write(`${text}\n`)
const seed = longRunSeed()
print(`seed ${seed}`)
const { dueTimes, violations, maxLateMs } = await killLeaders(
  Number(rounds),
  new Random(seed),
  print,
)
violations.forEach(print)
print(
  `${rounds} kills, ${dueTimes} due times, ${violations.length} missing or stored twice, at most ${maxLateMs} ms late`,
)
process.exitCode = violations.length > 0 ? 1 : 0
