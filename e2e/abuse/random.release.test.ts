import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED, TempFolder } from '@tsq/testing'

import { attack, portNames } from './random/attacks.ts'
import { withCluster } from './random/cluster.ts'

const ANSWERS = 500

// Latency is measured by `main.js random`.
test('random frames and requests crash no daemon, and another client is still served', async (t) => {
  const seed = SEED
  t.diagnostic(`TSQ_SEED=${seed}`)
  using folder = new TempFolder('random')
  await withCluster(folder, undefined, async (cluster) => {
    for (const name of portNames) {
      await t.test(name, async () => {
        const outcome = await attack(cluster, name, seed, ANSWERS)
        assert.equal(outcome.failure, undefined)
        // Only Linux reports the peak memory of another process.
        if (process.platform === 'linux')
          assert.ok(outcome.peakBytes < outcome.limitBytes, `it had ${outcome.peakBytes} bytes`)
      })
    }
  })
})
