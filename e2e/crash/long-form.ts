// The shared `main.js` of the kill tests: [--rounds 1000] [--seed N] [--ack-after write|fsync]

import { parseArgs } from 'node:util'

import { longRunSeed, parseNumber } from '@tsq/testing'

/** New data paths keep the log short, which is read whole at the end. */
const ROUNDS_A_PATH = 50

export interface Kills {
  readonly seed: number
  readonly rounds: number
  readonly ackAfter: 'write' | 'fsync'
}

/**
 * Runs as many rounds as the command line says.
 *
 * @param run returns how many messages there were.
 * @param held describes the guarantee that was verified.
 */
export async function runLongForm(
  run: (kills: Kills) => Promise<number>,
  held: string,
): Promise<void> {
  const { values } = parseArgs({
    options: {
      rounds: { type: 'string', default: '1000' },
      seed: { type: 'string', default: String(longRunSeed()) },
      'ack-after': { type: 'string', default: 'write' },
    },
  })
  const ackAfter = values['ack-after'] === 'fsync' ? 'fsync' : 'write'
  const last = parseNumber(values.rounds)
  for (let done = 0, seed = parseNumber(values.seed); done < last; done += ROUNDS_A_PATH, seed++) {
    const rounds = Math.min(ROUNDS_A_PATH, last - done)
    const count = await run({ seed, rounds, ackAfter })
    process.stdout.write(`seed ${seed}: ${rounds} kills, ${count} ${held}\n`)
  }
}
