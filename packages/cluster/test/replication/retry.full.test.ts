import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'

import { pause } from '../../src/replication/retry.ts'

test('many pauses share one signal without a warning, and all end with it', async () => {
  const warnings: Error[] = []
  process.on('warning', (warning) => warnings.push(warning))
  const stopping = new AbortController()
  const pauses = Array.from({ length: 20 }, () => pause(new ManualClock(), 1_000, stopping.signal))
  await nextTurn()
  stopping.abort(new Error('stopped'))
  await Promise.all(pauses.map((one) => assert.rejects(one, /stopped/)))
  assert.deepEqual(warnings, [])
})
