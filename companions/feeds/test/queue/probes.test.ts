import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ProbeGate } from '../../src/queue/probes.ts'

const fail = (): Promise<void> => Promise.reject(new Error('disk full'))

test('a probe waits for a requeued command before it, but not for one after it or one that is gone', async () => {
  const answered: string[] = []
  let nowMs = 0
  const gate = new ProbeGate(
    (stamps) => answered.push(...stamps),
    () => nowMs,
  )
  await assert.rejects(gate.track('earlier', fail))
  gate.probe('first')
  await assert.rejects(gate.track('later', fail))
  await assert.rejects(gate.track('earlier', fail))
  assert.equal(answered.join(), '')
  await gate.track('earlier', async () => {})
  gate.probe('second')
  assert.equal(answered.join(), 'first')
  nowMs += 60_000
  gate.probe('third')
  assert.equal(answered.join(), 'first,third')
})
