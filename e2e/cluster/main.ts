// The long forms of the cluster's tests:
//
//   node e2e/dist/cluster/main.js kill --rounds 50     # kills each daemon in turn, so many times
//   node e2e/dist/cluster/main.js cut --seconds 60     # cuts the network; needs root on Linux
//   node e2e/dist/cluster/main.js gossip --seconds 60  # the same to nsqd that gossip

import { parseArgs } from 'node:util'

import { Network } from '@tsq/testing/cluster'

import { parseNumber } from '@tsq/testing'

import { cutTheNetwork } from './network-cut.ts'
import { cutGossip } from './gossip-cut.ts'
import { killInTurn } from './kill-rounds.ts'

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '20' },
    seconds: { type: 'string', default: '60' },
    'per-second': { type: 'string', default: '200' },
  },
})
const perSecond = parseNumber(values['per-second'])

function note(text: string): void {
  process.stdout.write(`${text}\n`)
}

async function kill(): Promise<void> {
  const report = await killInTurn({ rounds: parseNumber(values.rounds), perSecond, note })
  note(
    `${report.kills} kills, ${report.acknowledged} acknowledged and delivered, ` +
      `longest silence ${report.longestSilenceMs} ms`,
  )
}

async function cut(): Promise<void> {
  const made = Network.create()
  if (typeof made === 'string') throw new Error(made)
  using network = made
  await cutTheNetwork({
    network,
    cutMs: parseNumber(values.seconds) * 1_000,
    perSecond,
    waitsForKeepAlive: true,
    note,
  })
}

async function gossip(): Promise<void> {
  const made = Network.create()
  if (typeof made === 'string') throw new Error(made)
  using network = made
  await cutGossip({ network, cutMs: parseNumber(values.seconds) * 1_000, note })
}

const scenarios: Readonly<Record<string, () => Promise<void>>> = { kill, cut, gossip }
const scenario = scenarios[positionals[0] ?? '']
if (scenario === undefined) {
  process.stderr.write(
    'say what to do: kill [--rounds N], cut [--seconds N] or gossip [--seconds N]\n',
  )
  process.exitCode = 2
} else {
  try {
    await scenario()
  } catch (error) {
    note((error as Error).message)
    process.exitCode = 1
  }
}
