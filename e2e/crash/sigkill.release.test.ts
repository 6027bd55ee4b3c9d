import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import type { AckAfter } from './lane.ts'
import { describeReport, runRounds } from './rounds.ts'

const seed = SEED

function rounds(count: number, ackAfter: AckAfter) {
  return async (t: { diagnostic(text: string): void }): Promise<void> => {
    t.diagnostic(`seed ${seed}`)
    const start = performance.now()
    const report = await runRounds({ seed, rounds: count, ackAfter })
    t.diagnostic(describeReport(report, performance.now() - start))
  }
}

// The seed of a failing run replays its choices, though not the timing: TSQ_SEED=… in the environment.
test('20 kills lose no acknowledged message, invent none and reuse no id', rounds(20, 'write'))
test('kills with --ack-after=fsync lose nothing acknowledged', rounds(5, 'fsync'))
test('kills with --ack-after=memory invent no message and reuse no id', rounds(5, 'memory'))
