// Abusive peers beside a well-behaved one. The long forms: node e2e/dist/abuse/main.js bursts [--only=<abuse>,…]
// [--seconds=N] [--nsqd=<program>] [--peer=<program>] node e2e/dist/abuse/main.js random [--only=<port>,…] [--count=N]
// [--seed=N] [--bin=<folder>]

import { parseArgs } from 'node:util'

import { longRunSeed, parseNumber, TempFolder } from '@tsq/testing'

import { ours } from '../client/programs.ts'
import { abuses } from './abuses/index.ts'
import { measureBeside } from './bursts.ts'
import { attack, portNames } from './random/attacks.ts'
import { withCluster } from './random/cluster.ts'
import { attackLine, attacksHead, burstLine, burstsHead, unfairness } from './report.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: 'string' },
    seconds: { type: 'string', default: '6' },
    nsqd: { type: 'string' },
    peer: { type: 'string' },
    bin: { type: 'string' },
    count: { type: 'string', default: '1000000' },
    seed: { type: 'string', default: String(longRunSeed()) },
  },
})
const [what] = positionals
const only = values.only?.split(',')
const print = (text: string): void => {
  process.stdout.write(`${text}\n`)
}

function isWanted(name: string): boolean {
  return only?.includes(name) ?? true
}

function commandOf(program: string): readonly string[] {
  return program.endsWith('.js') ? [process.execPath, program] : [program]
}

/** Prints a line, followed by its problems. */
function report(line: string, wrong: string): void {
  print(`${line}${wrong}`)
  if (wrong !== '') process.exitCode = 1
}

async function bursts(): Promise<void> {
  const nsqd = values.nsqd === undefined ? ours.nsqd : commandOf(values.nsqd)
  const seconds = parseNumber(values.seconds)
  print(burstsHead)
  for (const abuse of abuses.filter(({ name }) => isWanted(name))) {
    const peer =
      values.peer === undefined
        ? undefined
        : await measureBeside([abuse], commandOf(values.peer), seconds)
    const outcome = await measureBeside([abuse], nsqd, seconds)
    report(burstLine(abuse.name, 'ours', outcome), unfairness(outcome, peer))
    if (peer !== undefined) print(burstLine('', 'peer', peer))
  }
}

async function random(): Promise<void> {
  const seed = parseNumber(values.seed)
  print(`seed ${seed}`)
  print(attacksHead)
  using folder = new TempFolder('random')
  await withCluster(folder, values.bin, async (cluster) => {
    for (const name of portNames.filter(isWanted)) {
      const outcome = await attack(cluster, name, seed, parseNumber(values.count))
      const excess = outcome.peakBytes > outcome.limitBytes ? ' TOO MUCH MEMORY' : ''
      report(attackLine(name, outcome), unfairness(outcome) + excess)
    }
  })
}

if (what === 'bursts') await bursts()
else if (what === 'random') await random()
else {
  print('usage: main.js bursts|random [options]; the options stand at the top of its source')
  print('bursts:')
  for (const { name, about } of abuses) print(`  ${name.padEnd(14)} ${about}`)
  print(`random, to the ports: ${portNames.join(', ')}`)
  process.exitCode = 2
}
