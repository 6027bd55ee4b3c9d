import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED, TempFolder } from '@tsq/testing'

import { attack, portNames } from './random/attacks.ts'
import { withCluster } from './random/cluster.ts'
import { p99Of } from './scene.ts'

const ANSWERS = 500
/** Longer than any wait on a busy machine: `main.js random` measures what is promised. */
const MOST_P99_MS = 5_000

test('random frames and requests end no daemon, nor hold up who else is there', async (t) => {
  const seed = SEED
  t.diagnostic(`TSQ_SEED=${seed}`)
  using folder = new TempFolder('random')
  await withCluster(folder, undefined, async (cluster) => {
    for (const name of portNames) {
      await t.test(name, async () => {
        const outcome = await attack(cluster, name, seed, ANSWERS)
        assert.equal(outcome.failure, undefined)
        assert.ok(outcome.peakBytes < outcome.limitBytes, `it had ${outcome.peakBytes} bytes`)
        assert.ok(p99Of(outcome) < MOST_P99_MS, `others waited ${p99Of(outcome)} ms`)
      })
    }
  })
})
